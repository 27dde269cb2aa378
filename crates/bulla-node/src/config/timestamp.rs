//! The rules for `[timestamp]`: an authority that can be asked, and not too often.

use std::path::PathBuf;

use super::findings::Findings;
use super::http_url::is_http;
use super::{ClusterTimestamp, TimestampSection};

/// The authority that a section means; none when what it says is found wrong.
pub(super) fn check(section: &TimestampSection, findings: &mut Findings) -> Option<ClusterTimestamp> {
    let url = without_login(&section.url);
    if !is_http(&url) {
        findings.add(
            &["timestamp.url"],
            format!("url = {url:?} is no URL of a timestamping authority"),
            "write http://host or https://host, perhaps with a port and a path; what is sent is a hash and what is \
             answered is signed, so either will do",
        );
    }
    if section.certificate.as_deref() == Some("") {
        findings.add(
            &["timestamp.certificate"],
            "certificate is empty".to_owned(),
            "name the file with the certificate of the authority, or leave the setting out",
        );
    }
    if !(1..=EVERY_S_MAX).contains(&section.every_s) {
        findings.add(
            &["timestamp.every_s"],
            format!("timestamp.every_s is {}", section.every_s),
            format!("choose 1 to {EVERY_S_MAX}"),
        );
    }
    is_http(&url).then(|| ClusterTimestamp {
        url: section.url.clone(),
        certificate: section.certificate.as_ref().map(PathBuf::from),
        every_s: section.every_s,
    })
}

impl ClusterTimestamp {
    /// The URL without its login, for logs and status pages.
    #[must_use]
    pub fn public_url(&self) -> String {
        without_login(&self.url)
    }
}

fn without_login(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let authority = &rest[..rest.find('/').unwrap_or(rest.len())];
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

/// 31 days. Whoever wants fewer timestamps than that wants none.
const EVERY_S_MAX: u32 = 2_678_400;
