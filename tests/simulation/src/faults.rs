//! What goes wrong in a simulation, how often, and for how long.

use crate::chance::Chance;

/// One thing that goes wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A process is killed.
    Kill,
    /// A machine loses its power.
    PowerCut,
    /// A machine loses its power at one of its next writes.
    PowerCutWhileWriting,
    /// All machines lose their power at once.
    Blackout,
    /// A disk fails at one of its next writes; afterwards it works again.
    DiskFails,
    /// A disk is full for a while.
    DiskFull,
    /// A disk is slow for a while.
    DiskSlow,
    /// A server hears and reaches nobody.
    Isolated,
    /// A server is heard by nobody, and hears the others.
    Unheard,
    /// Two servers do not reach each other.
    Apart,
    /// A process stops for a while, and goes on as if nothing had been.
    Asleep,
    /// A clock is set to another time; sometimes it then stands still, or goes too fast.
    Clock,
    /// The network becomes better or worse.
    Weather,
    /// A server is told to stop, is killed while it does, and started again.
    Restart,
    /// A data directory is put back as it was some time ago.
    OldCopy,
    /// A data directory is lost, and another one takes its place.
    DiskLost,
}

impl Fault {
    pub const ALL: [Fault; 16] = [
        Fault::Kill,
        Fault::PowerCut,
        Fault::PowerCutWhileWriting,
        Fault::Blackout,
        Fault::DiskFails,
        Fault::DiskFull,
        Fault::DiskSlow,
        Fault::Isolated,
        Fault::Unheard,
        Fault::Apart,
        Fault::Asleep,
        Fault::Clock,
        Fault::Weather,
        Fault::Restart,
        Fault::OldCopy,
        Fault::DiskLost,
    ];
}

/// What one run goes through. Runs differ in what they leave out: faults that are always there hide others.
#[derive(Debug, Clone)]
pub struct Plan {
    pub servers: u8,
    pub clients: u64,
    /// The faults that happen, each as often as it stands here.
    pub faults: Vec<Fault>,
    /// The longest time between two of them, ticks.
    pub pause_max: u64,
    /// How long things go wrong, ticks.
    pub ticks: u64,
    /// The longest time that a disk takes when it is well, milliseconds.
    pub disk_ms_max: u64,
}

impl Plan {
    pub fn new(chance: &mut Chance) -> Plan {
        let servers = if chance.below(5) == 0 { 5 } else { 3 };
        let mut faults = Vec::new();
        for fault in Fault::ALL {
            faults.extend(std::iter::repeat_n(fault, [0, 0, 1, 3][chance.below(4)]));
        }
        Plan {
            servers,
            clients: 1 + chance.below(6) as u64,
            faults,
            pause_max: [200, 1_000, 4_000][chance.below(3)],
            ticks: 6_000 + chance.below(7_000) as u64,
            disk_ms_max: [1, 5, 20, 100][chance.below(4)],
        }
    }
}
