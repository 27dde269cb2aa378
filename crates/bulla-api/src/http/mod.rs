//! A node on HTTP: the routes, and the server that listens.
//!
//! ```text
//!   socket ──▶ server ──▶ routes ──▶ reception ──▶ write ──prepare──▶ Node::submit ──▶ answer
//!                                          │  └──▶ read  ──────────▶ Ledger ──view──▶ JSON
//!                                          └─ whatever goes wrong ──▶ errors ────────▶ problem+json
//! ```

mod acts;
mod app;
mod body;
mod caller;
mod catch_up;
mod certificate_page;
mod compact;
mod connections;
mod descriptors;
mod erase;
mod errors;
mod extract;
mod fresh;
mod home;
mod linger;
mod metric_help;
mod metrics;
mod new_name;
mod openapi;
mod page;
mod prepare;
mod promise;
mod read;
mod reception;
mod remembered;
mod repeats;
mod room;
mod route;
mod route_metrics;
mod routes;
mod scrub;
mod server;
mod servers;
mod view;
mod write;

pub(crate) use connections::Place;
pub use reception::LEDGER_HEADER;
pub use routes::router;
pub(crate) use routes::router_with;
pub use server::HttpServer;
