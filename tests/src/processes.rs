//! A cluster of real server processes, which can be killed and started again.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use bulla_api::ports::free_ports;
use bulla_client::{Client, ClientOptions, ScrubView};
use bulla_node::config::{ClusterConfig, ClusterNode};
use bulla_sealing::{ConfigLeaf, Policy};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::cables::{Cables, host};
use crate::embedded::{PATIENCE, until};

/// Several `bulla serve` processes with mutual TLS between them. All end with it, however a test ends.
pub struct ProcessCluster {
    program: PathBuf,
    /// Of the servers that still run an earlier one.
    outdated: BTreeMap<u64, PathBuf>,
    directory: TempDir,
    config: ClusterConfig,
    servers: BTreeMap<u64, Child>,
    /// The beginning of every command.
    through: Vec<String>,
    /// Without them all servers are on loopback.
    cables: Option<Cables>,
}

impl ProcessCluster {
    /// Makes the configuration and the keys of a cluster of `servers`, and starts all of them. `program` is
    /// `env!("CARGO_BIN_EXE_bulla-under-test")`.
    pub async fn start(program: &str, servers: usize) -> ProcessCluster {
        let mut cluster = ProcessCluster::prepare(program, servers).await;
        for node_id in 1..=servers as u64 {
            cluster.start_server(node_id).await;
        }
        cluster
    }

    /// Makes the configuration and the keys of a cluster, and starts nothing.
    pub async fn prepare(program: &str, servers: usize) -> ProcessCluster {
        let directory = TempDir::new().expect("a temporary directory");
        let mut config =
            ClusterConfig::local(&directory.path().join("data"), &free_ports(servers).expect("free ports"));
        config.peer.insecure = false;
        config.seal.age_ms_max = 100;
        std::fs::write(directory.path().join("cluster.toml"), written(&config)).expect("a configuration file");
        let cluster = ProcessCluster {
            program: program.into(),
            outdated: BTreeMap::new(),
            directory,
            config,
            servers: BTreeMap::new(),
            through: Vec::new(),
            cables: None,
        };
        cluster.succeed(&["keygen", "--config", "cluster.toml", "--out", "keys"]).await;
        cluster.succeed(&["init", "--config", "cluster.toml", "--keys", "keys", "--all"]).await;
        cluster
    }

    /// From its next start on, every server is in a network of its own, at the end of one of these.
    pub fn plug_into(&mut self, cables: Cables) {
        self.cables = Some(cables);
        self.reconfigure(|config| {
            config.access.insecure = true;
            for node in &mut config.nodes {
                [node.http, node.peer] = [7600, 7700].map(|port| SocketAddr::from((host(node.id), port)).into());
            }
        });
    }

    /// Those that it was plugged into.
    pub fn cables(&self) -> Option<&Cables> {
        self.cables.as_ref()
    }

    /// The beginning of a command that runs in the network of a server.
    pub fn where_is(&self, node_id: u64) -> Vec<String> {
        self.cables.iter().flat_map(|cables| cables.at_the_end(node_id)).collect()
    }

    /// From its next start on, every server's configuration names one server more.
    pub fn expect_one_more(&mut self) {
        let one = ClusterConfig::local(&self.directory.path().join("data"), &free_ports(1).expect("free ports"))
            .nodes
            .remove(0);
        let id = self.config.nodes.len() as u64 + 1;
        let name = format!("node-{id}");
        let data = one.data.with_file_name(&name);
        self.reconfigure(|config| config.nodes.push(ClusterNode { id, name, data, ..one }));
    }

    /// From now on, all servers and commands are started through a command that becomes them, such as `nsenter`.
    pub fn run_through(&mut self, through: Vec<String>) {
        self.through = through;
    }

    /// From now on commands are those of another program `bulla`, a later release. Servers keep theirs until they are upgraded.
    pub fn install(&mut self, later: &str) {
        let earlier = std::mem::replace(&mut self.program, later.into());
        self.outdated = self.config.nodes.iter().map(|node| (node.id, earlier.clone())).collect();
    }

    /// From its next start on, a server runs the release that was installed.
    pub fn upgrade(&mut self, node_id: u64) {
        self.outdated.remove(&node_id);
    }

    /// From its next start on, every server has another configuration.
    pub fn reconfigure(&mut self, change: impl FnOnce(&mut ClusterConfig)) {
        change(&mut self.config);
        std::fs::write(self.directory.path().join("cluster.toml"), written(&self.config))
            .expect("a configuration file");
    }

    /// Where everything of this cluster is; commands run here.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// The configuration of the cluster.
    pub fn config(&self) -> &ClusterConfig {
        &self.config
    }

    /// Starts a server and waits until it says that it is ready.
    pub async fn start_server(&mut self, node_id: u64) {
        self.start_server_through(&[], node_id).await;
    }

    /// The same through a command that becomes the server, such as `prlimit --nofile=300`.
    pub async fn start_server_through(&mut self, through: &[&str], node_id: u64) {
        let own = Some(self.own_config(node_id)).filter(|own| own.exists());
        let there = self.where_is(node_id);
        let through: Vec<&str> = there.iter().map(String::as_str).chain(through.iter().copied()).collect();
        let server = self.serve(&through, node_id, &own.unwrap_or_else(|| "cluster.toml".into())).await;
        self.servers.insert(node_id, server);
    }

    /// Starts another process as a server that runs, by a configuration of its own. It ends when it is dropped.
    pub async fn start_second(&self, node_id: u64, config: &ClusterConfig) -> Child {
        let path = self.directory.path().join("second.toml");
        std::fs::write(&path, written(config)).expect("a configuration file");
        self.serve(&[], node_id, &path).await
    }

    async fn serve(&self, through: &[&str], node_id: u64, config: &Path) -> Child {
        let log = std::fs::File::options().create(true).append(true).open(self.log_path(node_id));
        let mut command = self.command(through, self.outdated.get(&node_id).unwrap_or(&self.program));
        command.args(["--json", "serve", "--node", &node_id.to_string(), "--config"]);
        command.arg(self.directory.path().join(config)).stdin(Stdio::null()).stderr(log.expect("a log file"));
        let mut server = command.stdout(Stdio::piped()).spawn().expect("the program starts");
        let mut lines = BufReader::new(server.stdout.take().expect("a pipe")).lines();
        let line = lines.next_line().await.expect("readable");
        let ready = line.is_some_and(|line| line.contains("ready"));
        assert!(ready, "server {node_id} did not start:\n{}", self.log(node_id));
        // The pipe must go on being read, or the server's next line would fail.
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        server
    }

    /// From its next start on, a server has a configuration of its own: one that names other ways to its peers.
    pub fn configure(&self, node_id: u64, config: &ClusterConfig) {
        std::fs::write(self.own_config(node_id), written(config)).expect("a configuration file");
    }

    fn own_config(&self, node_id: u64) -> PathBuf {
        self.directory.path().join(format!("node-{node_id}.toml"))
    }

    fn command(&self, through: &[&str], program: &Path) -> Command {
        let through = self.through.iter().map(OsStr::new).chain(through.iter().map(OsStr::new));
        let mut words = through.chain([program.as_os_str()]);
        let mut command = Command::new(words.next().expect("the program at least"));
        command
            .args(words)
            .current_dir(self.directory.path())
            .env("BULLA_URL", self.urls().join(","))
            .kill_on_drop(true);
        command
    }

    /// Kills a server as `kill -9` does.
    pub async fn kill(&mut self, node_id: u64) {
        self.servers.remove(&node_id).expect("a running server").kill().await.expect("it can be killed");
    }

    /// Gives a server that has lost its directory a new one.
    pub async fn replace(&self, node_id: u64) {
        self.succeed(&["node", "replace", &node_id.to_string(), "--keys", "keys"]).await;
    }

    /// Sends a running server a signal, such as `STOP`.
    pub async fn signal(&self, node_id: u64, signal: &str) {
        let pid = self.pid(node_id);
        let sent = Command::new("kill").args([format!("-{signal}"), pid.to_string()]).status().await;
        assert!(sent.expect("the program kill").success(), "signal {signal} for server {node_id}");
    }

    /// The leader that all running servers agree on.
    pub async fn leader(&self) -> u64 {
        until("all running servers agree on a leader", async || {
            let mut leaders = Vec::new();
            for node_id in self.servers.keys() {
                leaders.push(self.client_of_server(*node_id).cluster().await.ok()?.leader?);
            }
            leaders.dedup();
            (leaders.len() == 1).then(|| leaders[0])
        })
        .await
    }

    /// Has a server read all that it stores, and returns what its scrubber has done by the end of that.
    pub async fn scrubbed(&self, node_id: u64) -> ScrubView {
        let server = self.client_of_server(node_id);
        let asked = server.scrub().await.expect("a pass is asked for");
        let done = async || server.cluster().await.ok()?.scrub.filter(|scrub| scrub.passes >= asked.passes);
        until("the pass is over", done).await
    }

    /// The process of a running server.
    pub fn pid(&self, node_id: u64) -> u32 {
        self.servers[&node_id].id().expect("a running server")
    }

    /// The most memory that a running server has had, in bytes.
    pub fn memory_bytes(&self, node_id: u64) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid(node_id))).expect("Linux");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a process has memory");
        line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") << 10
    }

    /// Waits until a server ends by itself, and returns its exit code.
    pub async fn ends(&mut self, node_id: u64) -> Option<i32> {
        let mut server = self.servers.remove(&node_id).expect("a running server");
        let ended = tokio::time::timeout(PATIENCE, server.wait()).await;
        ended
            .unwrap_or_else(|_| panic!("server {node_id} goes on:\n{}", self.log(node_id)))
            .expect("it was started")
            .code()
    }

    /// Tells a server to stop, and waits until it has.
    pub async fn stop_server(&mut self, node_id: u64) {
        self.signal(node_id, "TERM").await;
        let mut server = self.servers.remove(&node_id).expect("a running server");
        let ended = tokio::time::timeout(PATIENCE, server.wait()).await.expect("it stops").expect("it was started");
        assert!(ended.success(), "server {node_id} did not stop in good order:\n{}", self.log(node_id));
    }

    /// The same for one that may not run.
    pub async fn kill_if_running(&mut self, node_id: u64) {
        if self.servers.contains_key(&node_id) {
            self.kill(node_id).await;
        }
    }

    /// Where a server answers HTTP, running or not.
    pub fn address(&self, node_id: u64) -> SocketAddr {
        self.config.node(node_id).expect("a server").http.to_string().parse().expect("an IP address")
    }

    /// The addresses of all servers, running or not.
    pub fn urls(&self) -> Vec<String> {
        self.config.nodes.iter().map(|node| format!("http://{}", node.http)).collect()
    }

    /// A client of all servers that believes only this cluster's keys.
    pub fn client(&self) -> Client {
        self.client_of(self.urls())
    }

    /// A client of one server that believes only this cluster's keys.
    pub fn client_of_server(&self, node_id: u64) -> Client {
        let node = self.config.node(node_id).expect("a server of the cluster");
        self.client_of(vec![format!("http://{}", node.http)])
    }

    fn client_of(&self, urls: Vec<String>) -> Client {
        let mut options = ClientOptions::new(urls);
        options.policy = Some(self.policy());
        Client::new(options).expect("endpoints")
    }

    /// The keys of this cluster, from the files that `keygen` made.
    pub fn policy(&self) -> Policy {
        let leaf = std::fs::read(self.directory.path().join("keys/node-1/genesis.leaf")).expect("a genesis leaf");
        Policy::from_config(&ConfigLeaf::decode(&leaf).expect("a genesis leaf")).expect("good keys")
    }

    /// Runs a command of the program, which must end.
    pub async fn run(&self, arguments: &[&str]) -> Output {
        self.run_as(&[], arguments).await
    }

    /// The same through a command that becomes it.
    pub async fn run_as(&self, through: &[&str], arguments: &[&str]) -> Output {
        let mut command = self.command(through, &self.program);
        let ended = tokio::time::timeout(PATIENCE, command.args(arguments).stdin(Stdio::null()).output()).await;
        ended.unwrap_or_else(|_| panic!("bulla {} does not end", arguments.join(" "))).expect("the program starts")
    }

    /// Runs a command that must succeed, and returns what it printed.
    pub async fn succeed(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments).await;
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "bulla {} failed: {errors}", arguments.join(" "));
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// What a server has logged.
    pub fn log(&self, node_id: u64) -> String {
        std::fs::read_to_string(self.log_path(node_id)).unwrap_or_default()
    }

    fn log_path(&self, node_id: u64) -> PathBuf {
        self.directory.path().join(format!("node-{node_id}.log"))
    }
}

/// The logs go with the directory, and a test that failed is understood by them.
impl Drop for ProcessCluster {
    fn drop(&mut self) {
        for node in self.config.nodes.iter().filter(|_| std::thread::panicking()) {
            let log = self.log(node.id);
            let last: Vec<&str> = log.lines().skip(log.lines().count().saturating_sub(LINES_TOLD)).collect();
            eprintln!("the end of the log of {}:\n{}", node.name, last.join("\n"));
        }
    }
}

const LINES_TOLD: usize = 40;

/// A configuration without what is the default: an earlier program refuses settings that it does not know.
fn written(config: &ClusterConfig) -> String {
    let table = |config: &ClusterConfig| config.to_toml().parse::<toml::Table>().expect("it is TOML");
    let defaults = table(&ClusterConfig { peer: Default::default(), ..ClusterConfig::local(Path::new(""), &[]) });
    let mut file = table(config);
    file.retain(|name, section| match (section.as_table_mut(), defaults.get(name)) {
        (Some(section), Some(default)) => {
            section.retain(|key, value| default.get(key) != Some(value));
            !section.is_empty()
        }
        _ => true,
    });
    file.to_string()
}
