//! Paths as people write them: `~` is the home directory, and a URL is no path.

use std::path::{Path, PathBuf};

use super::findings::Findings;
use super::{AccessSection, ClusterConfig};

/// Why a text does not name a local file or directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PathError {
    /// It begins with a scheme, such as `s3://`.
    #[error("this is a URL, and only local paths are supported here")]
    Url,
    /// It begins with `~name`, or with `~` while there is no home directory.
    #[error("the home directory that `~` stands for is not known; write the full path, or begin it with ./")]
    UnknownHome,
}

/// The file that `path` names, where a relative path starts at `base`.
///
/// A leading `~` is the home directory, unless the path exists as written: a ledger may be stored in a directory named `~`.
///
/// # Errors
/// See [`PathError`].
pub fn local_path(base: &Path, path: &Path) -> Result<PathBuf, PathError> {
    resolve(base, path, std::env::home_dir())
}

/// Resolves every path of a configuration file in the directory `base`.
pub(super) fn resolve_all(config: &mut ClusterConfig, base: &Path, findings: &mut Findings) {
    let mut one = |key: &str, path: Option<&mut PathBuf>| {
        let Some(path) = path else { return };
        match local_path(base, path) {
            Ok(resolved) => *path = resolved,
            Err(error) => findings.add(&[key], format!("{path:?} cannot be used"), error.to_string()),
        }
    };
    for (place, node) in config.nodes.iter_mut().enumerate() {
        one(&format!("node[{place}].data"), Some(&mut node.data));
    }
    one("timestamp.certificate", config.timestamp.as_mut().and_then(|timestamp| timestamp.certificate.as_mut()));
    let AccessSection { tokens, certificate, key, .. } = &mut config.access;
    one("access.tokens", tokens.as_mut());
    one("access.certificate", certificate.as_mut());
    one("access.key", key.as_mut());
}

fn resolve(base: &Path, path: &Path, home: Option<PathBuf>) -> Result<PathBuf, PathError> {
    let (text, literal) = (path.to_string_lossy(), base.join(path));
    let is_scheme = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_alphabetic())
            && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
    };
    if text.split_once("://").is_some_and(|(scheme, _)| is_scheme(scheme)) {
        return Err(PathError::Url);
    }
    if !text.starts_with('~') || literal.exists() {
        return Ok(literal);
    }
    match (path.strip_prefix("~"), home.filter(|home| home.is_absolute())) {
        (Ok(rest), Some(home)) => Ok(home.join(rest)),
        _ => Err(PathError::UnknownHome),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tilde_is_the_home_directory_and_a_url_is_refused() {
        let base = tempfile::tempdir().unwrap();
        let resolved = |path: &str| resolve(base.path(), path.as_ref(), Some("/home/ada".into()));
        assert_eq!(resolved("~/bulla"), Ok("/home/ada/bulla".into()));
        assert_eq!(resolved("~"), Ok("/home/ada".into()));
        assert_eq!(resolved("~bob/bulla"), Err(PathError::UnknownHome));
        assert_eq!(resolve(base.path(), "~/bulla".as_ref(), None), Err(PathError::UnknownHome));
        for url in ["s3://bucket/x", "https://example.org/x", "file:///x", "git+ssh://host/x"] {
            assert_eq!(resolved(url), Err(PathError::Url), "{url}");
        }
        for plain in ["data", "/srv/~/data", "./s3://bucket", "12:30", "./~"] {
            assert_eq!(resolved(plain), Ok(base.path().join(plain)));
        }
        std::fs::create_dir_all(base.path().join("~/bulla")).unwrap();
        assert_eq!(resolved("~/bulla"), Ok(base.path().join("~/bulla")));
    }
}
