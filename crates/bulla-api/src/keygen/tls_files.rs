//! The files with which one data directory talks to its peers: made with it, and good for no other.

use std::path::Path;

use bulla_node::{Identity, dated_instance_id};
use uuid::Uuid;

use super::authority::{Certified, NodeIssuer};
use super::files::{Access, read_private, read_text, remove, sync_directory, write_new};
use super::install::identity_directory;
use super::{AUTHORITY_CERTIFICATE, COPY_KEYS, INSTALL_KEYS, KeyFilesError};
use super::{ISSUER_CERTIFICATE, ISSUER_KEY, TLS_CERTIFICATE, TLS_KEY};
use crate::peer::{LocalNode, PeerSecurity, PeerTls, PeerTlsError};

/// Loads the TLS of a data directory that has this identity.
///
/// # Errors
/// [`KeyFilesError::Missing`] and [`KeyFilesError::Tls`] when the directory was not made by
/// [`install`](super::install), or the files are those of another node or directory.
pub fn load_peer_security(data: &Path, identity: &Identity) -> Result<PeerSecurity, KeyFilesError> {
    let directory = identity_directory(data);
    let files = TlsFiles::read(&directory, INSTALL_KEYS)?;
    Ok(PeerSecurity::Tls(files.check(identity.into(), identity.instance_id, &directory, INSTALL_KEYS_AGAIN)?))
}

/// An id for a data directory that is made with the keys of a node. It says when that was, if a certificate will vouch for it.
pub(super) fn new_instance_id(keys: &Path) -> Uuid {
    if have_no_issuer(keys) { Uuid::new_v4() } else { dated_instance_id(Uuid::now_v7()) }
}

/// The keys that an earlier release made have one certificate for all directories of a node.
fn have_no_issuer(keys: &Path) -> bool {
    keys.join(TLS_CERTIFICATE).exists() && !keys.join(ISSUER_CERTIFICATE).exists()
}

/// The three of them, as text.
pub(super) struct TlsFiles {
    key: String,
    /// With that of its issuer behind it.
    certificate: String,
    authority: String,
}

impl TlsFiles {
    /// In the order in which they are written.
    const NAMES: [&str; 3] = [TLS_KEY, TLS_CERTIFICATE, AUTHORITY_CERTIFICATE];

    /// Those of the directory with this identity, from the keys of its node; only such as a peer would take.
    pub(super) fn make(keys: &Path, identity: &Identity) -> Result<TlsFiles, KeyFilesError> {
        let me = LocalNode::from(identity);
        let files = match have_no_issuer(keys) {
            true => TlsFiles::read(keys, COPY_KEYS)?,
            false => TlsFiles::issue(keys, me, identity.instance_id)?,
        };
        files.check(me, identity.instance_id, keys, COPY_KEYS)?;
        Ok(files)
    }

    fn issue(keys: &Path, me: LocalNode, instance_id: Uuid) -> Result<TlsFiles, KeyFilesError> {
        let path = keys.join(ISSUER_KEY);
        let issuer = NodeIssuer::of_key(me, &read_private(&path, COPY_KEYS)?);
        let no_key = |error| KeyFilesError::Wrong { path, what: format!("is no key ({error})"), advice: COPY_KEYS };
        let Certified { certificate, key } = issuer.map_err(no_key)?.certify(instance_id)?;
        Ok(TlsFiles {
            key,
            certificate: certificate + &read_text(&keys.join(ISSUER_CERTIFICATE), COPY_KEYS)?,
            authority: read_text(&keys.join(AUTHORITY_CERTIFICATE), COPY_KEYS)?,
        })
    }

    fn read(directory: &Path, advice: &'static str) -> Result<TlsFiles, KeyFilesError> {
        Ok(TlsFiles {
            key: read_private(&directory.join(TLS_KEY), advice)?,
            certificate: read_text(&directory.join(TLS_CERTIFICATE), advice)?,
            authority: read_text(&directory.join(AUTHORITY_CERTIFICATE), advice)?,
        })
    }

    fn check(
        &self,
        me: LocalNode,
        instance_id: Uuid,
        at: &Path,
        advice: &'static str,
    ) -> Result<PeerTls, KeyFilesError> {
        let is_own = |tls: PeerTls| tls.instance().is(instance_id).then_some(tls).ok_or(PeerTlsError::OtherDirectory);
        PeerTls::from_pem(me, &self.certificate, &self.key, &self.authority).and_then(is_own).map_err(|source| {
            // A machine that lost the time believes to be in 1970, and its keys are good.
            let advice = if matches!(source, PeerTlsError::NotValidYet(_)) { SET_CLOCK } else { advice };
            KeyFilesError::Tls { path: at.to_owned(), advice, source }
        })
    }

    pub(super) fn are_in(directory: &Path) -> bool {
        Self::NAMES.iter().all(|name| directory.join(name).exists())
    }

    /// In the place of some of them, which are of no use without the others.
    pub(super) fn write(&self, directory: &Path) -> Result<(), KeyFilesError> {
        Self::NAMES.iter().try_for_each(|name| remove(&directory.join(name)))?;
        let contents =
            [(&self.key, Access::Private), (&self.certificate, Access::Public), (&self.authority, Access::Public)];
        for (name, (text, access)) in Self::NAMES.iter().zip(contents) {
            write_new(&directory.join(name), text.as_bytes(), access)?;
        }
        sync_directory(directory)
    }
}

const SET_CLOCK: &str = "set this machine's clock, which is behind";
const INSTALL_KEYS_AGAIN: &str =
    "move tls.key, tls.crt and ca.crt out of it, and install this node's keys again with `bulla init`";
