//! A server that other machines may reach: it speaks TLS, knows its callers by their tokens, or does not start.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use bulla_api::ports::free_ports;
use bulla_node::config::ClusterConfig;
use tempfile::TempDir;

/// One server with its keys, and with the certificate that was made with them also where only this machine reaches it.
struct Ledger {
    directory: TempDir,
}

/// A server that runs, killed when dropped.
struct Running {
    child: Child,
    url: String,
}

impl Ledger {
    fn new(change: impl FnOnce(&mut ClusterConfig)) -> Ledger {
        let directory = TempDir::new().unwrap();
        let mut config = ClusterConfig::local(Path::new("data"), &free_ports(1).unwrap());
        config.access.tokens = Some("tokens.toml".into());
        config.access.certificate = Some("data/node-1/identity/http.crt".into());
        config.access.key = Some("data/node-1/identity/http.key".into());
        change(&mut config);
        fs::write(directory.path().join("cluster.toml"), config.to_toml()).unwrap();
        Ledger { directory }
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bulla"));
        command.args(arguments.split(' ')).current_dir(self.directory.path());
        for setting in ["BULLA_URL", "BULLA_POLICY", "BULLA_CA", "BULLA_TOKEN"] {
            command.env_remove(setting);
        }
        command
    }

    fn succeed(&self, arguments: &str) -> String {
        let Output { status, stdout, stderr } = self.command(arguments).output().unwrap();
        assert!(status.success(), "bulla {arguments}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    /// What the program complains about.
    fn fail(&self, arguments: &str) -> String {
        let Output { status, stderr, .. } = self.command(arguments).output().unwrap();
        assert_eq!(status.code(), Some(2), "bulla {arguments}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stderr).unwrap()
    }

    fn prepare(&self) {
        self.succeed("keygen");
        self.succeed("init --all");
    }

    fn start(&self) -> Running {
        let mut command = self.command("--json serve --until-stdin-ends --node 1");
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let ready: serde_json::Value = serde_json::from_str(&line).expect("the server starts");
        Running { child, url: ready["url"].as_str().unwrap().to_owned() }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn whoever_has_a_token_and_the_authority_is_served_over_tls_until_the_token_is_revoked() {
    let ledger = Ledger::new(|_| {});
    ledger.prepare();
    let made = ledger.succeed("token create ada --role recorder --out ada.token");
    assert!(made.starts_with("ada.token holds the token of ada, with the role recorder until "), "{made}");
    let server = ledger.start();
    let url = &server.url;
    assert!(url.starts_with("https://127.0.0.1:"), "{url}");

    let with = |command: &str| format!("{command} --url {url} --ca keys/ca.crt");
    ledger.succeed(&with("party add workshop --token-file ada.token"));
    let listed = ledger.succeed(&with("--json party list --token-file ada.token"));
    assert!(listed.contains("workshop"), "{listed}");
    let missing = ledger.fail(&with("party list"));
    assert!(missing.contains("token_missing") && missing.contains("--token-file"), "{missing}");
    let other = ledger.fail(&with("cluster scrub --token-file ada.token"));
    assert!(other.contains("this is for operators, and the token ada has the role recorder"), "{other}");
    // What proves the ledger is for everybody.
    assert!(ledger.succeed(&with("policy")).contains("quorum"));

    // Nobody else's certificate will do, and nobody is believed who shows none.
    let stranger = ledger.command(&format!("party list --url {url} --token-file ada.token")).output().unwrap();
    let refused = String::from_utf8(stranger.stderr).unwrap();
    assert!(stranger.status.code() == Some(3) && refused.contains("--ca"), "{refused}");

    // The server that runs learns it.
    ledger.succeed("token revoke ada");
    let revoked = ledger.fail(&with("party list --token-file ada.token"));
    assert!(revoked.contains("token_revoked"), "{revoked}");
    assert!(ledger.succeed("token list").contains("revoked at"));

    // New certificates are shown as soon as they are there.
    for name in ["http.key", "http.crt"] {
        fs::remove_file(ledger.directory.path().join("keys/node-1").join(name)).unwrap();
    }
    ledger.succeed("keygen --certificates");
    for name in ["http.key", "http.crt"] {
        let at = |directory: &str| ledger.directory.path().join(directory).join(name);
        fs::copy(at("keys/node-1"), at("data/node-1/identity")).unwrap();
    }
    ledger.succeed(&with("policy"));
}

#[tokio::test]
async fn whom_a_server_lets_in_is_recorded_once_for_each_change() {
    let ledger = Ledger::new(|_| {});
    ledger.prepare();
    ledger.succeed("token create ada --role admin --out ada.token");
    let recorded = async |server: &Running, last: &str| {
        let list = format!("cluster incidents --url {} --ca keys/ca.crt --token-file ada.token", server.url);
        let until_it_is = async {
            let mut looks = tokio::time::interval(Duration::from_millis(50));
            while !ledger.succeed(&list).contains(last) {
                looks.tick().await;
                tokio::task::yield_now().await;
            }
            ledger.succeed(&list).matches("these tokens are known").count()
        };
        tokio::time::timeout(Duration::from_secs(60), until_it_is).await.expect(last)
    };
    assert_eq!(recorded(&ledger.start(), "known: ada (admin, until ").await, 1);
    let again = ledger.start();
    ledger.succeed("token create grace --role reader");
    assert_eq!(recorded(&again, "known: grace (reader, until ").await, 2);
}

#[test]
fn a_server_that_others_can_reach_does_not_start_without_tokens_and_a_certificate() {
    let ledger = Ledger::new(|config| {
        config.nodes[0].http = "0.0.0.0:1".parse().unwrap();
        config.access = Default::default();
    });
    let refused = ledger.fail("serve --node 1");
    assert!(refused.contains("others can reach node-1") && refused.contains("tokens = \"tokens.toml\""), "{refused}");

    let ledger = Ledger::new(|config| config.nodes[0].http = "0.0.0.0:1".parse().unwrap());
    ledger.prepare();
    let refused = ledger.fail("serve --node 1");
    assert!(refused.contains("tokens.toml is missing") && refused.contains("bulla token create"), "{refused}");
    ledger.succeed("token create ada --role admin");
    fs::remove_file(ledger.directory.path().join("data/node-1/identity/http.crt")).unwrap();
    let refused = ledger.fail("serve --node 1");
    assert!(refused.contains("http.crt is missing") && refused.contains("bulla keygen"), "{refused}");
}

#[test]
fn whoever_asks_for_https_where_http_is_spoken_is_told_so_and_the_reverse() {
    let [plain, guarded] = [Ledger::new(|config| config.access = Default::default()), Ledger::new(|_| {})];
    guarded.succeed("token create ada --role reader");
    for (ledger, spoken, asked) in [(&plain, "http://", "https://"), (&guarded, "https://", "http://")] {
        ledger.prepare();
        let server = ledger.start();
        let url = server.url.replace(spoken, asked);
        let output = ledger.command(&format!("party list --url {url}")).output().unwrap();
        let told = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(3), "{told}");
        assert!(told.contains(&format!("write {spoken}")), "{told}");
    }
}

#[test]
fn half_a_handshake_does_not_keep_a_connection() {
    let ledger = Ledger::new(|config| config.limits.header_ms_max = 100);
    ledger.prepare();
    ledger.succeed("token create ada --role reader");
    let server = ledger.start();
    let mut stream = TcpStream::connect(server.url.strip_prefix("https://").unwrap()).unwrap();
    // A record of TLS begins with these.
    stream.write_all(&[22, 3, 1]).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    assert_eq!(stream.read(&mut [0]).expect("the server does not wait"), 0, "it hangs up");
}

#[test]
fn a_secret_that_others_may_read_is_refused() {
    let ledger = Ledger::new(|_| {});
    ledger.prepare();
    ledger.succeed("token create ada --role admin --out ada.token");
    for name in ["tokens.toml", "data/node-1/identity/http.key", "data/node-1/identity/node.key"] {
        let path = ledger.directory.path().join(name);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600, "{name}");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        let refused = ledger.fail("serve --node 1");
        assert!(refused.contains(name) && refused.contains("chmod 600"), "{refused}");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    }
    fs::set_permissions(ledger.directory.path().join("ada.token"), fs::Permissions::from_mode(0o604)).unwrap();
    let refused = ledger.fail("party list --token-file ada.token");
    assert!(refused.contains("ada.token") && refused.contains("chmod 600"), "{refused}");
}
