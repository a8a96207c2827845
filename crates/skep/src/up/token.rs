//! The bearer token for clients on TCP: generated once, and stored in a file that only its owner can read.

use std::{io, path::Path};

use anyhow::{Context, bail};
use skep_pki::tpm;
use skep_sys::random_token;

/// The token in the file, or a new one of 256 random bits.
///
/// # Errors
/// If the file cannot be read or written, or holds no token.
pub(super) fn load_or_make(path: &Path) -> anyhow::Result<String> {
    match tpm::read_to_string(path) {
        Ok(text) if text.trim().len() >= 32 => Ok(text.trim().to_owned()),
        Ok(_) => bail!(
            "{} holds no token; delete the file to get a new one",
            path.display()
        ),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let token = random_token();
            write(path, &token).with_context(|| format!("cannot write {}", path.display()))?;
            Ok(token)
        }
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Writes the file atomically.
fn write(path: &Path, token: &str) -> io::Result<()> {
    tpm::write(path, format!("{token}\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use super::*;

    #[test]
    fn the_token_is_made_once_and_for_its_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        let token = load_or_make(&path).unwrap();
        assert_eq!(token.len(), 64);
        assert_eq!(load_or_make(&path).unwrap(), token);
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_ne!(random_token(), random_token());
    }

    #[test]
    fn a_damaged_token_is_not_taken_for_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        fs::write(&path, "\n").unwrap();
        assert!(
            load_or_make(&path)
                .unwrap_err()
                .to_string()
                .contains("delete the file")
        );
    }
}
