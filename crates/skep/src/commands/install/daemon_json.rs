//! The engine's configuration file.

use std::{
    fs,
    io::{self, ErrorKind, Write},
    os::unix::fs::{MetadataExt, fchown},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use serde_json::{Map, Value, json};
use skep_sys::file::{Draft, Durability, Mode};

/// A `daemon.json` as it was found.
pub(super) struct DaemonJson {
    /// With symlinks resolved, so that they stay.
    path: PathBuf,
    /// `None` if there was no file.
    original: Option<Vec<u8>>,
}

impl DaemonJson {
    pub(super) fn read(path: &Path) -> io::Result<Self> {
        let path = if path.is_symlink() {
            path.canonicalize()?
        } else {
            path.to_owned()
        };
        let original = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            bytes => Some(bytes?),
        };
        Ok(Self { path, original })
    }

    /// Adds the runtime `crun`, unless the file has one.
    pub(super) fn add_crun(&self, program: &Path) -> anyhow::Result<()> {
        let text = str::from_utf8(self.original.as_deref().unwrap_or_default())?;
        let mut settings: Map<String, Value> = match text.trim_start_matches('\u{feff}').trim() {
            "" => Map::new(),
            text => serde_json::from_str(text)?,
        };
        let runtimes = settings.entry("runtimes").or_insert(Value::Null);
        if runtimes.is_null() {
            *runtimes = json!({});
        }
        let runtimes = runtimes.as_object_mut().context("`runtimes` is not an object")?;
        if !runtimes.contains_key("crun") {
            runtimes.insert("crun".to_owned(), json!({ "path": program.to_string_lossy() }));
            self.write(format!("{:#}\n", Value::Object(settings)).as_bytes())?;
        }
        Ok(())
    }

    /// Puts the original back.
    pub(super) fn restore(&self) -> io::Result<()> {
        match &self.original {
            Some(bytes) => self.write(bytes),
            None => fs::remove_file(&self.path),
        }
    }

    /// Keeps the mode and the owner: the file may hold a proxy's password.
    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        self.path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let old = fs::metadata(&self.path).ok();
        let mode = old.as_ref().map_or(0o644, |old| old.mode() & 0o777);
        let mut draft = Draft::unique(&self.path, Mode::Exact(mode))?;
        if let Some(old) = old {
            fchown(draft.file(), Some(old.uid()), Some(old.gid()))?;
        }
        draft.write_all(bytes)?;
        draft.commit(&self.path, Durability::Synced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(path: &Path) -> anyhow::Result<(DaemonJson, Value)> {
        let file = DaemonJson::read(path)?;
        file.add_crun(Path::new("/bin/crun"))?;
        Ok((file, serde_json::from_slice(&fs::read(path)?)?))
    }

    #[test]
    fn a_file_without_settings_gets_crun_and_is_put_back() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker/daemon.json");
        for original in [
            None,
            Some(" \n"),
            Some("\u{feff}{}"),
            Some(r#"{"runtimes":null}"#),
        ] {
            if let Some(text) = original {
                fs::write(&path, text).unwrap();
            }
            let (file, settings) = add(&path).unwrap();
            assert_eq!(
                settings,
                json!({ "runtimes": { "crun": { "path": "/bin/crun" } } })
            );
            file.restore().unwrap();
            assert_eq!(fs::read_to_string(&path).ok().as_deref(), original);
        }
    }

    #[test]
    fn other_settings_the_mode_and_a_symlink_stay() {
        let directory = tempfile::tempdir().unwrap();
        let target = tempfile::NamedTempFile::new_in(directory.path()).unwrap();
        fs::write(target.path(), r#"{"mtu":1400,"runtimes":{"nvidia":{}}}"#).unwrap();
        let link = directory.path().join("daemon.json");
        std::os::unix::fs::symlink(target.path(), &link).unwrap();
        let runtimes = json!({ "nvidia": {}, "crun": { "path": "/bin/crun" } });
        assert_eq!(
            add(&link).unwrap().1,
            json!({ "mtu": 1400, "runtimes": runtimes })
        );
        assert!(link.is_symlink());
        assert_eq!(link.metadata().unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_malformed_file_and_an_existing_entry_are_left_alone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for text in ["{", "[]", r#"{"runtimes":[]}"#, r#"{"runtimes":{"crun":{}}}"#] {
            fs::write(file.path(), text).unwrap();
            assert_eq!(add(file.path()).is_ok(), text.contains("crun"));
            assert_eq!(fs::read_to_string(file.path()).unwrap(), text);
        }
    }
}
