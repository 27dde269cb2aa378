//! Real servers that everything happens to while callers go on calling: once for each change, for hours in a soak.

mod ailments;
mod fault;
mod history;
mod links;
mod load;
mod mishaps;
mod own_disk;
mod report;
mod site;
mod soak;

pub use ailments::{doomed_at_fsync, fail_disk, hour_behind, kill_at_fsync, slow_disk};
pub use fault::{ENOUGH, Fault};
pub use history::{Answered, Fared, History};
pub use links::{Flow, Links};
pub use load::Load;
pub use own_disk::OwnDisk;
pub use report::Report;
pub use site::Site;
pub use soak::Soak;
