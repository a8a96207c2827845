//! Reads and writes the config file: atomically, readable only by its owner, and through symlinks.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, fchown},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use skep_sys::file::{Draft, Durability, Mode};

use super::{Config, edit};
use crate::text::{parse_one, read_text};

/// The most symlinks that are followed, as in the kernel.
const LINKS_MAX: usize = 40;

impl Config {
    /// The default file: `~/.skep/config`.
    pub fn default_path() -> PathBuf {
        let home = std::env::var_os("HOME").filter(|home| !home.is_empty());
        home.map_or_else(|| PathBuf::from("/root"), PathBuf::from)
            .join(".skep/config")
    }

    /// Reads a config file; `None` if it does not exist.
    ///
    /// # Errors
    /// If it cannot be read or is invalid.
    pub fn load(path: &Path) -> anyhow::Result<Option<Self>> {
        if matches!(fs::metadata(path), Err(error) if error.kind() == io::ErrorKind::NotFound) {
            return Ok(None);
        }
        let text = read_text(path)?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        let document = parse_one(&path.display().to_string(), &text)?;
        let config: Self = serde_json::from_value(document)
            .with_context(|| format!("{} is not a config file; move it away or fix it", path.display()))?;
        Ok(Some(config))
    }

    /// Writes the file atomically, readable only by its owner. Creates missing directories, and preserves symlinks and
    /// comments.
    ///
    /// # Errors
    /// If the directory or the file cannot be written.
    pub fn save(&self, path: &Path) -> anyhow::Result<()> {
        self.write(path)
            .with_context(|| format!("cannot write {}", path.display()))
    }

    fn write(&self, path: &Path) -> anyhow::Result<()> {
        let path = followed(path)?;
        let directory = path
            .parent()
            .filter(|directory| !directory.as_os_str().is_empty())
            .unwrap_or(Path::new("."));
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)?;
        let before = read_text(&path).unwrap_or_default();
        let text = edit::updated(&before, &serde_json::to_value(self)?);
        let mut draft = Draft::unique(&path, Mode::PRIVATE)?;
        if let Ok(there) = fs::metadata(&path) {
            // If root writes another user's file, its owner stays the same.
            fchown(draft.file(), Some(there.uid()), Some(there.gid()))?;
        }
        draft.write_all(text.as_bytes())?;
        draft.file().sync_all()?;
        draft.commit(&path, Durability::Cached)?;
        Ok(())
    }
}

/// Resolves symlinks, also if the target does not exist.
fn followed(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        match fs::read_link(&path) {
            Ok(target) => path = path.parent().unwrap_or(Path::new(".")).join(target),
            // Not a symlink, or does not exist.
            Err(_) => return Ok(path),
        }
    }
    Err(io::Error::other("too many symlinks lead to it"))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn local() -> Config {
        let mut config = Config::default();
        config.set_cluster("local", "unix:///run/skep.sock", "s3cret");
        config
    }

    #[test]
    fn a_saved_config_loads_and_only_the_owner_may_read_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("new/config");
        assert_eq!(Config::load(&path).unwrap(), None);
        local().save(&path).unwrap();
        assert_eq!(Config::load(&path).unwrap(), Some(local()));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&path), 0o600);
        assert_eq!(mode(path.parent().unwrap()), 0o700);
    }

    #[test]
    fn a_symlink_stays_one_wherever_it_leads() {
        let directory = tempfile::tempdir().unwrap();
        let link = directory.path().join("config");
        let file = directory.path().join("dotfiles/kube");
        std::os::unix::fs::symlink("dotfiles/kube", &link).unwrap();
        for _ in 0..2 {
            local().save(&link).unwrap();
            assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
            assert_eq!(Config::load(&file).unwrap(), Some(local()));
        }
        let round = directory.path().join("round");
        std::os::unix::fs::symlink("round", &round).unwrap();
        assert!(local().save(&round).is_err());
    }

    #[test]
    fn a_file_that_is_no_config_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        for text in ["a: [", "clusters: 3", "[1]"] {
            fs::write(&path, text).unwrap();
            let error = format!("{:#}", Config::load(&path).unwrap_err());
            assert!(error.contains(&path.display().to_string()), "{error}");
        }
    }
}
