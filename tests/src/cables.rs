//! A network for each server, with a cable that can be pulled: what is sent then vanishes, and nobody says so.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::keeper::Keeper;

/// A switch that this thread is at, with those that it starts, and cables from it to the networks of servers.
pub struct Cables {
    _switch: Keeper,
    ends: BTreeMap<u64, Keeper>,
}

impl Cables {
    /// Lays a cable for each server, and takes this thread off every other network. Threads that run already stay where they
    /// are, and reach no server: call it before a runtime has any.
    ///
    /// # Errors
    /// Why this machine or this user cannot have them.
    pub fn lay(servers: u64) -> Result<Cables, String> {
        let script = format!(
            "ip link set lo up && ip link add switch type bridge && ip address add {SWITCH}/24 dev switch && ip link set switch up"
        );
        let switch = Keeper::start("--net", &script, &[])?;
        let link = File::open(path(&switch)).map_err(|error| format!("the network of a process: {error}"))?;
        let moved = move_into_link_name_space(link.as_fd(), Some(LinkNameSpaceType::Network));
        moved.map_err(|error| format!("this user may not have another network: {error}"))?;
        let mut cables = Cables { _switch: switch, ends: BTreeMap::new() };
        for node_id in 1..=servers {
            cables.lay_one(node_id)?;
        }
        Ok(cables)
    }

    fn lay_one(&mut self, node_id: u64) -> Result<(), String> {
        let end = Keeper::start("--net", "true", &[])?;
        let (pid, cable) = (end.pid().to_string(), cable(node_id));
        ip(&["link", "add", &cable, "type", "veth", "peer", "name", "end", "netns", &pid])?;
        ip(&["link", "set", &cable, "master", "switch", "up"])?;
        self.ends.insert(node_id, end);
        self.ip_of(node_id, &["link", "set", "lo", "up"])?;
        self.ip_of(node_id, &["address", "add", &format!("{}/24", host(node_id)), "dev", "end"])?;
        self.ip_of(node_id, &["link", "set", "end", "up"])
    }

    /// The beginning of a command that runs at the end of a server's cable.
    pub fn at_the_end(&self, node_id: u64) -> [String; 2] {
        ["nsenter".into(), entrance(&self.ends[&node_id])]
    }

    /// What is sent to or from a server vanishes.
    pub fn pull(&self, node_id: u64) {
        ip(&["link", "set", &cable(node_id), "down"]).expect("a cable");
    }

    /// It arrives again.
    pub fn plug_in(&self, node_id: u64) {
        ip(&["link", "set", &cable(node_id), "up"]).expect("a cable");
    }

    /// What one server sends another vanishes, and nothing else does: it goes to a machine that is not there.
    pub fn cut(&self, from: u64, to: u64) {
        let to = host(to).to_string();
        let words = ["neighbour", "replace", &to, "lladdr", "02:00:00:00:00:00", "dev", "end", "nud", "permanent"];
        self.ip_of(from, &words).expect("a network");
    }

    /// All that was cut arrives again.
    pub fn mend(&self) {
        for node_id in self.ends.keys() {
            self.ip_of(*node_id, &["neighbour", "flush", "dev", "end", "nud", "permanent"]).expect("a network");
        }
    }

    fn ip_of(&self, node_id: u64, words: &[&str]) -> Result<(), String> {
        run(&[&["nsenter", &entrance(&self.ends[&node_id]), "ip"], words].concat())
    }
}

/// Where servers reach whoever is at the switch.
pub const SWITCH: Ipv4Addr = host(254);

/// The address of a server at the end of its cable.
pub const fn host(node_id: u64) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, node_id as u8)
}

fn cable(node_id: u64) -> String {
    format!("cable{node_id}")
}

fn ip(words: &[&str]) -> Result<(), String> {
    run(&[&["ip"], words].concat())
}

fn run(words: &[&str]) -> Result<(), String> {
    let done = Command::new(words[0]).args(&words[1..]).stdin(Stdio::null()).output();
    let done = done.map_err(|error| format!("the program {}: {error}", words[0]))?;
    let why = || format!("{}: {}", words.join(" "), String::from_utf8_lossy(&done.stderr).trim());
    if done.status.success() { Ok(()) } else { Err(why()) }
}

fn path(network: &Keeper) -> String {
    format!("/proc/{}/ns/net", network.pid())
}

fn entrance(network: &Keeper) -> String {
    format!("--net={}", path(network))
}
