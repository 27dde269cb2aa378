//! The promise: servers agree, every one of them signs, and no single one is needed to record.

mod backing_up;
mod bench;
mod command_line;
mod disks;
mod embedded;
mod erasing;
mod fenced;
mod fenced_process;
mod founding;
mod http_answers;
mod leading;
mod lost;
mod measured;
mod processes;
mod quarantined;
mod quarantined_process;
mod repeating;
mod scrubbing;
mod servers;
mod servers_process;
mod standalone;
