//! Which cluster a command talks to, and whom it believes.

use std::env;
use std::path::{Path, PathBuf};

use bulla_client::{Client, ClientOptions, PageQuery};
use bulla_node::config::local_path;
use bulla_sealing::Policy;

use super::exit::{Failure, chain};
use super::visible::one_line;
use crate::files::{SMALL_BYTES_MAX, read_text};
use crate::keygen::read_private;

/// The first server of the example configuration, which is asked when nobody says otherwise.
pub(super) const SERVER: &str = "http://127.0.0.1:7601";

/// The servers to ask, and the keys to believe.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Servers {
    /// A server of the cluster; give it several times, or separated by commas, to have others tried
    /// when one is down [env: BULLA_URL] [default: http://127.0.0.1:7601]
    #[arg(long, global = true, help_heading = "Which cluster", value_delimiter = ',', value_name = "URL")]
    url: Vec<String>,
    /// The policy: the keys that receipts and checkpoints must be signed with. Get it from the
    /// operator, not from the server that you want to check [env: BULLA_POLICY]
    #[arg(long, global = true, help_heading = "Which cluster", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// For https: the certificate of the authority that vouches for the servers, such as keys/ca.crt
    /// [env: BULLA_CA] [default: the authorities that this machine trusts]
    #[arg(long, global = true, help_heading = "Which cluster", value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The file with your token, for servers that ask for one [env: BULLA_TOKEN, the token itself]
    #[arg(long, global = true, help_heading = "Which cluster", value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Read all that any server has acknowledged, or fail; without it a server answers from its own
    /// copy, which is old while it is cut off from the others
    #[arg(long, global = true, help_heading = "Which cluster")]
    linearizable: bool,
}

// The environment is read here and not by clap, which would then show these in every line of
// usage as if they had to be given.
impl Servers {
    /// The servers to ask, in this order.
    pub(crate) fn urls(&self) -> Vec<String> {
        if !self.url.is_empty() {
            return self.url.clone();
        }
        let given = env::var("BULLA_URL").unwrap_or_default();
        let given: Vec<String> = given.split(',').filter(|url| !url.is_empty()).map(str::to_owned).collect();
        if given.is_empty() { vec![SERVER.to_owned()] } else { given }
    }

    /// Whether the command line itself names any.
    pub(super) fn are_named(&self) -> bool {
        !self.url.is_empty()
    }

    /// The policy to hold answers against, if one was given.
    pub(crate) fn given_policy(&self) -> Result<Option<Policy>, Failure> {
        file(&self.policy, "BULLA_POLICY")?.map(|path| read_policy(&path)).transpose()
    }

    /// A client of these servers, which verifies what it can if there is a policy.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        let mut options = self.options(&self.urls())?;
        options.policy = self.given_policy()?;
        Ok(Client::new(options)?)
    }

    /// How these servers are called: with the token, and whoever vouches for them.
    pub(super) fn options(&self, urls: &[String]) -> Result<ClientOptions, Failure> {
        if let Some(url) = urls.iter().find(|url| !is_url(url)) {
            return Err(Failure::could_not(format!(
                "{url:?} is no URL of a server: those begin with http:// or https://, such as {SERVER}"
            )));
        }
        let mut options = ClientOptions { linearizable: self.linearizable, ..ClientOptions::new(urls) };
        if let Some(path) = file(&self.ca, "BULLA_CA")? {
            let text = read_text(&path, SMALL_BYTES_MAX).map_err(|error| {
                Failure::caused(format_args!("cannot read the authority's certificate {}", path.display()), &error)
            })?;
            options.authority = Some(text);
        }
        options.token = match &self.token_file {
            Some(path) => Some(read_private(path, NO_TOKEN).map_err(|error| Failure::could_not(chain(&error)))?),
            None => env::var("BULLA_TOKEN").ok(),
        };
        options.token = options.token.map(|token| token.trim().to_owned()).filter(|token| !token.is_empty());
        Ok(options)
    }

    /// The policy that was given.
    pub(crate) fn policy(&self) -> Result<Policy, Failure> {
        self.given_policy()?.ok_or_else(|| {
            Failure::could_not(
                "this needs a policy, the keys to believe: get one from the operator and give it with --policy FILE",
            )
        })
    }
}

/// Reads a policy from a file.
pub(crate) fn read_policy(path: &Path) -> Result<Policy, Failure> {
    let text = read_text(path, SMALL_BYTES_MAX)
        .map_err(|error| Failure::caused(format_args!("cannot read the policy {}", path.display()), &error))?;
    Policy::parse(&text)
        .map_err(|error| Failure::could_not(format!("{} is not a policy: {}", path.display(), chain(&error))))
}

/// Whom to believe about what was signed at any time: who signs now, then who signed before.
pub(crate) fn with_earlier(now: &Policy, earlier: &[PathBuf]) -> Result<Vec<Policy>, Failure> {
    std::iter::once(Ok(now.clone())).chain(earlier.iter().map(|path| read_policy(path))).collect()
}

/// Whether this is how the URL of a server begins.
pub(super) fn is_url(text: &str) -> bool {
    text.starts_with("http://") || text.starts_with("https://")
}

/// The file that a flag names, or else an environment variable.
fn file(flag: &Option<PathBuf>, variable: &str) -> Result<Option<PathBuf>, Failure> {
    match env::var_os(variable).filter(|file| flag.is_none() && !file.is_empty()) {
        None => Ok(flag.clone()),
        Some(file) => local_path("".as_ref(), file.as_ref())
            .map(Some)
            .map_err(|error| Failure::caused(format_args!("{variable} is {file:?}"), &error)),
    }
}

const NO_TOKEN: &str = "get one from the operator, who makes it with `bulla token create`";

/// Which piece of a list.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Paging {
    /// At most this many, 1 to 1000
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1000))]
    limit: u16,
    /// Go on after this place, as the list before said
    #[arg(long, value_name = "PLACE")]
    after: Option<String>,
}

impl Paging {
    /// As the client asks for it.
    pub(crate) fn query(&self) -> PageQuery {
        PageQuery { after: self.after.clone(), limit: Some(self.limit.into()) }
    }

    /// A line that says how to go on, when there is more.
    pub(crate) fn more(&self, next: Option<&str>) -> String {
        next.map(|next| format!("more: --after {}\n", one_line(next))).unwrap_or_default()
    }
}
