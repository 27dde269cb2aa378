//! What the tests share: clusters in one process and of real processes, callers who mean no good, and the input they are fed.

pub mod arguments;
pub mod cables;
pub mod chaos;
pub mod embedded;
pub mod files;
pub mod fuzz;
pub mod hostile;
pub mod http;
mod keeper;
pub mod processes;
pub mod rights;
pub mod standalone;
pub mod sweep;
pub mod tell;
