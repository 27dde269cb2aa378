//! The faults that take more than a few steps: what is done to the servers of a site, and waited for.

use std::fs::{File, read_dir, remove_dir_all, remove_file, rename};
use std::path::PathBuf;
use std::time::Duration;

use bulla_api::ports::free_ports;
use bulla_client::{Client, ClientError, ClientOptions, PartyRequest, Stage};
use bulla_node::config::ClusterConfig;
use rustix::fs::{FallocateFlags, fallocate, statvfs, syncfs};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::ailments::slow_disk;
use super::fault::{ENOUGH, MANY};
use super::load::Load;
use super::site::Site;
use crate::embedded::{PATIENCE, until, until_within};
use crate::hostile::pester;
use crate::http::get;
use crate::sweep;

impl Site {
    pub(super) async fn killed(&mut self, node_id: u64, load: &Load) {
        self.cluster.kill(node_id).await;
        load.goes_on(ENOUGH).await;
        self.cluster.start_server(node_id).await;
    }

    pub(super) async fn kill_all(&mut self) {
        for node_id in self.servers() {
            self.cluster.kill(node_id).await;
        }
    }

    pub(super) async fn start_all(&mut self) {
        for node_id in self.servers() {
            self.cluster.start_server(node_id).await;
        }
    }

    pub(super) async fn power_cut(&mut self) -> Result<(), String> {
        self.disk.as_ref().map_err(String::clone)?.cut_power().await;
        self.kill_all().await;
        self.disk.as_ref().expect("it was there").restore_power().await;
        self.start_all().await;
        Ok(())
    }

    /// Waits until a server has all that the others had acknowledged by now. It may have to fetch every block for that.
    pub(super) async fn takes_part(&self, node_id: u64) {
        let address = self.cluster.address(node_id).to_string();
        let read = async || get(&address, "/v1/classes", &[("bulla-read", "linearizable")]).await.status;
        let blocks = read_dir(self.data_dir(self.others(node_id)[0]).join("blocks")).map_or(0, Iterator::count);
        let limit = PATIENCE + BLOCK_TIME_MAX * blocks as u32;
        until_within(limit, "the server takes part", async || (read().await == 200).then_some(())).await;
    }

    pub(super) async fn callers_come_back(&mut self, load: &Load) {
        let (leader, _) = self.roles().await;
        self.cluster.kill(leader).await;
        let mut crowd = JoinSet::new();
        for node_id in self.others(leader).repeat(COME_BACK_TO_EACH) {
            let address = self.cluster.address(node_id).to_string();
            // Some find no room, which is as it should be.
            crowd.spawn(async move {
                let mut caller = TcpStream::connect(&address).await?;
                caller
                    .write_all(
                        format!("GET /readyz HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n").as_bytes(),
                    )
                    .await?;
                caller.read_to_end(&mut Vec::new()).await
            });
        }
        load.goes_on(ENOUGH).await;
        drop(crowd);
        self.cluster.start_server(leader).await;
    }

    pub(super) async fn servers_change(&self, load: &Load) {
        let (_, follower) = self.roles().await;
        // It may have been cut off for long, and is not added before it has every block.
        self.takes_part(follower).await;
        for change in ["remove", "add"] {
            self.cluster.succeed(&["cluster", change, &format!("node-{follower}")]).await;
            load.goes_on(ENOUGH).await;
        }
        self.takes_part(follower).await;
    }

    pub(super) async fn killed_in_a_change(&mut self, load: &Load) -> Result<(), String> {
        let (stays, follower) = self.roles().await;
        self.takes_part(follower).await;
        for change in ["remove", "add"] {
            let arguments = ["cluster", change, &format!("node-{follower}")];
            // A server that was removed does not know who leads. If it led, it is named a moment longer; with a slow disk it
            // would never have every block, and so never be added.
            let asked = self.cluster.client_of_server(stays);
            let belongs = |leader: &u64| change == "remove" || *leader != follower;
            let leader = until("a member leads", async || asked.cluster().await.ok()?.leader.filter(belongs)).await;
            let _slow = slow_disk(self.cluster.pid(leader), SLOW_ENOUGH_TO_AIM).await?;
            // Whoever says it first: a leader that is slow may have given way by then.
            let told = || self.servers().into_iter().map(|any| self.cluster.log(any).matches(CHANGED).count());
            let before: usize = told().sum();
            let is_told = async || (told().sum::<usize>() > before).then_some(());
            let asks = async {
                loop {
                    self.cluster.run(&arguments).await;
                }
            };
            tokio::select! {
                () = until("the ledger knows of the change", is_told) => {}
                () = asks => {}
            }
            self.cluster.kill(leader).await;
            self.cluster.start_server(leader).await;
            load.goes_on(ENOUGH).await;
            // An election or two may be more than the command waits for.
            until("the change is done", async || self.cluster.run(&arguments).await.status.success().then_some(()))
                .await;
        }
        self.takes_part(follower).await;
        Ok(())
    }

    /// Copies the directory of a follower while it is stopped; which one it is, and where the copy is.
    async fn copy_follower(&mut self) -> (u64, PathBuf) {
        let (_, follower) = self.roles().await;
        self.cluster.stop_server(follower).await;
        let copy = self.data_dir(follower).with_extension(COPY);
        sweep::copy(&self.data_dir(follower), &copy);
        self.cluster.start_server(follower).await;
        self.takes_part(follower).await;
        (follower, copy)
    }

    pub(super) async fn doubled(&mut self, load: &Load) {
        let (follower, copy) = self.copy_follower().await;
        let alarms = || {
            self.others(follower)
                .iter()
                .map(|other| self.cluster.log(*other).matches("a second process").count())
                .sum::<usize>()
        };
        let before = alarms();
        let mut config = self.cluster.config().clone();
        let elsewhere = ClusterConfig::local(&copy, &free_ports(1).expect("free ports")).nodes.remove(0);
        let node = config.nodes.iter_mut().find(|node| node.id == follower).expect("a server");
        (node.http, node.peer, node.data) = (elsewhere.http, elsewhere.peer, node.data.with_extension(COPY));
        let second = Client::new(ClientOptions::new([format!("http://{}", node.http)])).expect("an endpoint");
        let mut process = self.cluster.start_second(follower, &config).await;
        until("the second process is refused", async || {
            second.cluster().await.ok()?.quarantine.filter(|told| told.waits_for.contains("stop one of the two"))
        })
        .await;
        assert!(alarms() > before, "the others say so too");
        load.goes_on(ENOUGH).await;
        self.takes_part(follower).await;
        process.kill().await.expect("it can be killed");
        remove_dir_all(copy).expect("the copy");
    }

    pub(super) async fn old_copy(&mut self, load: &Load) {
        let (follower, copy) = self.copy_follower().await;
        load.goes_on(ENOUGH).await;
        self.cluster.kill(follower).await;
        remove_dir_all(self.data_dir(follower)).expect("a data directory");
        rename(copy, self.data_dir(follower)).expect("the copy");
        if let Ok(disk) = &self.disk {
            // Else the power cut of the next round takes those files of the copy that no server has written since.
            syncfs(File::open(disk.seen_at()).expect("a directory")).expect("a disk that works");
        }
        let before = self.cluster.log(follower).len();
        self.cluster.start_server(follower).await;
        until("it is told", async || self.cluster.log(follower)[before..].contains("an old copy").then_some(())).await;
        self.takes_part(follower).await;
    }

    pub(super) async fn disk_lost(&mut self, load: &Load) {
        let (_, follower) = self.roles().await;
        self.cluster.kill(follower).await;
        remove_dir_all(self.data_dir(follower)).expect("a data directory");
        load.goes_on(ENOUGH).await;
        self.cluster.replace(follower).await;
        self.cluster.start_server(follower).await;
    }

    pub(super) async fn disk_full(&self) -> Result<(), String> {
        let disk = self.disk.as_ref().map_err(String::clone)?.seen_at();
        let room = statvfs(&disk).expect("a file system");
        let room = room.f_bavail * room.f_frsize - self.cluster.config().storage.disk_reserve_bytes / 2;
        let filler = File::create(disk.join("filler")).expect("a file");
        fallocate(&filler, FallocateFlags::empty(), 0, room).expect("as much as was free");
        let client = Client::new(ClientOptions { attempts_max: 1, ..ClientOptions::new(self.cluster.urls()) });
        let client = client.expect("endpoints");
        until("writes are refused for want of room", async || {
            let party = PartyRequest { record_id: None, party: "Nobody".into(), event_time: None, payload: None };
            match client.enroll(party, Stage::Recorded).await {
                Err(ClientError::Refused(problem)) => (problem.code == "disk_full").then_some(()),
                _ => None,
            }
        })
        .await;
        drop(filler);
        remove_file(disk.join("filler")).expect("the file");
        Ok(())
    }

    pub(super) async fn hostile_callers(&self, load: &Load) {
        let servers = self.cluster.config().nodes.iter().map(|node| self.cluster.address(node.id));
        let _calls = pester(&servers.collect::<Vec<_>>());
        load.goes_on(MANY).await;
    }
}

/// To fetch and fold in one block, and those that are made meanwhile.
const BLOCK_TIME_MAX: Duration = Duration::from_millis(300);
/// For each fsync of a leader, so that the steps of a change are apart.
const SLOW_ENOUGH_TO_AIM: Duration = Duration::from_millis(100);
/// What a server says when its ledger has learned of other servers.
const CHANGED: &str = "other servers were to";
const COME_BACK_TO_EACH: usize = 1_000;
/// What the name of a copy of a data directory ends with.
const COPY: &str = "copy";
