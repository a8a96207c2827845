//! Runs `restic`, 0.14 or newer. Dropping a future kills its process. Each run spends half a second on deriving the key.

mod access;
mod open;
mod process;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::{Stream, StreamExt, stream};
use serde::{Deserialize, de::DeserializeOwned};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub use self::access::{CA, CREDENTIALS, PASSWORD, SSH_KEYS};
use self::{
    access::Access,
    process::{Process, Supervisor},
};

/// restic would try an unreachable server for a quarter of an hour.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);

const CHUNK_BYTES: usize = 256 << 10;

/// A repository and its credentials.
#[derive(Clone)]
pub struct Repository {
    access: Arc<Access>,
    supervisor: Arc<Supervisor>,
    /// True if restic can wait for the lock of another process, as from 0.16 on. Set when the repository is opened.
    waits_for_locks: OnceLock<bool>,
}

/// Why an operation on a repository has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The program is missing.
    #[error("restic is not installed on this machine: install the package restic")]
    NotInstalled,
    /// restic has failed.
    #[error("restic {command} failed: {message}")]
    Failed {
        /// The subcommand of restic.
        command: String,
        /// Its error output, shortened.
        message: String,
    },
    /// restic was ended, on request or as it made no progress.
    #[error("{0}")]
    Aborted(String),
    /// The data that was to be saved did not arrive whole.
    #[error("{0}")]
    Source(String),
}

impl Error {
    /// True if a check with this error may have found damage. It has not if it was ended, or another process had the lock.
    pub fn may_be_damage(&self) -> bool {
        matches!(self, Self::Failed { message, .. } if !message.contains("repository is already locked"))
    }
}

/// The summary of `restic backup --json`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct Saved {
    /// The size of the file.
    #[serde(rename = "total_bytes_processed")]
    pub bytes: i64,
    /// The part that the repository did not have, before compression.
    #[serde(rename = "data_added")]
    pub new_bytes: i64,
}

impl Repository {
    /// `credential` looks up the [`CREDENTIALS`] by name. Line breaks at the end, as files have them, do not count.
    ///
    /// # Errors
    /// If a CA or a key cannot be written to the temporary directory.
    pub fn new(location: &str, credential: impl Fn(&str) -> Option<String>) -> Result<Self, Error> {
        let access = Access::new(location, credential).map_err(|error| {
            Error::Aborted(format!(
                "cannot write restic's credentials to the temporary directory: {error}"
            ))
        })?;
        Ok(Self {
            access: Arc::new(access),
            supervisor: Arc::default(),
            waits_for_locks: OnceLock::new(),
        })
    }

    /// Ends the running operations with this message, and fails all later ones.
    pub fn abort(&self, why: &str) {
        self.supervisor.abort(why);
    }

    /// # Errors
    /// After [`Repository::abort`], or once an operation has made no progress for too long.
    pub fn check_not_aborted(&self) -> Result<(), Error> {
        self.supervisor.check_not_aborted()
    }

    /// The longest time for which a running operation has made no progress.
    pub fn stalled_for(&self) -> Duration {
        self.supervisor.stalled_for()
    }

    /// Removes the locks of processes that have died.
    ///
    /// # Errors
    /// restic's.
    pub async fn unlock(&self) -> Result<(), Error> {
        self.run(&["unlock"]).await.map(drop)
    }

    /// Verifies the repository's structure, and the `N`th of `M` shares of its data.
    pub(crate) async fn check(&self, share: Option<(u32, u32)>) -> Result<(), Error> {
        let subset = share.map(|(number, count)| format!("--read-data-subset={number}/{count}"));
        self.run(&[&["check", "--quiet"], subset.as_deref().as_slice()].concat())
            .await
            .map(drop)
    }

    /// Saves a stream as a snapshot of one file. If the stream fails, restic is killed before it sees an end.
    pub(crate) async fn save(
        &self,
        options: &[String],
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<Saved, Error> {
        let args = ["backup", "--json", "--quiet", "--stdin"]
            .into_iter()
            .chain(options.iter().map(String::as_str));
        let mut process = self.spawn(&Vec::from_iter(args))?;
        let mut input = process.child.stdin.take().expect("it is piped");
        let mut ended = Box::pin(process.output(None));
        let feed = async {
            let mut content = std::pin::pin!(content);
            // If restic stops reading, its own message has the reason.
            while let Some(chunk) = content.next().await
                && input.write_all(&chunk?).await.is_ok()
            {}
            Ok(())
        };
        let fed = tokio::select! {
            fed = feed => fed,
            output = &mut ended => return output.and(Err(failed("backup", "it has ended early"))),
        };
        if let Err(why) = fed {
            drop(ended);
            return Err(Error::Source(why));
        }
        drop(input);
        let output = ended.await?;
        let mut lines = output.split(|byte| *byte == b'\n').rev();
        let summary = lines.find_map(|line| serde_json::from_slice(line).ok());
        summary.ok_or_else(|| failed("backup", "it has printed no summary"))
    }

    /// The content of a snapshot's file. restic verifies each piece; the stream ends with an error unless all were good.
    pub(crate) fn load(
        &self,
        snapshot: &str,
        path: &str,
    ) -> Result<impl Stream<Item = Result<Vec<u8>, Error>> + use<>, Error> {
        let mut process = self.spawn(&["dump", "--no-lock", snapshot, path])?;
        let stdout = process.child.stdout.take().expect("it is piped");
        // Its error output are read meanwhile, so that their pipe does not fill. It ends when nobody reads its output any more.
        let ended = tokio::spawn(process.output(None));
        Ok(stream::try_unfold(
            (stdout, ended),
            |(mut stdout, ended)| async move {
                let mut chunk = Vec::with_capacity(CHUNK_BYTES);
                match stdout.read_buf(&mut chunk).await {
                    Ok(0) => ended
                        .await
                        .map_err(|error| failed("dump", &error.to_string()))?
                        .map(|_| None),
                    Ok(_) => Ok(Some((chunk, (stdout, ended)))),
                    Err(error) => Err(failed("dump", &error.to_string())),
                }
            },
        ))
    }

    pub(crate) async fn json<T: DeserializeOwned + Default>(&self, args: &[&str]) -> Result<T, Error> {
        let output = self.run(&[args, &["--json"]].concat()).await?;
        // Nothing, or `null`, stands for an empty list.
        let first = serde_json::Deserializer::from_slice(&output)
            .into_iter::<Option<T>>()
            .next();
        let value = first
            .transpose()
            .map_err(|error| failed(args[0], &format!("its answer cannot be read: {error}")))?;
        Ok(value.flatten().unwrap_or_default())
    }

    pub(crate) async fn run(&self, args: &[&str]) -> Result<Vec<u8>, Error> {
        self.spawn(args)?.output(None).await
    }

    async fn run_briefly(&self, args: &[&str]) -> Result<(), Error> {
        self.spawn(args)?.output(Some(OPEN_TIMEOUT)).await.map(drop)
    }

    fn spawn(&self, args: &[&str]) -> Result<Process, Error> {
        let mut command = self.access.command();
        command
            .args((self.waits_for_locks.get() == Some(&true)).then_some("--retry-lock=15m"))
            .args(args);
        Process::spawn(command, args[0], &self.access, &self.supervisor)
    }
}

fn failed(command: &str, message: &str) -> Error {
    Error::Failed {
        command: command.to_owned(),
        message: message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, io};

    use super::*;

    #[tokio::test]
    async fn a_check_distinguishes_a_foreign_lock_from_damage() {
        let directory = tempfile::tempdir().unwrap();
        let password = |key: &str| (key == PASSWORD).then(|| "secret".to_owned());
        // The repository is never opened, and so does not wait for locks.
        let repository = Repository::new(directory.path().to_str().unwrap(), password).unwrap();
        repository.run(&["init"]).await.unwrap();
        let check = async {
            let is_whole = |lock: io::Result<fs::DirEntry>| lock.unwrap().file_name().len() == 64;
            while !fs::read_dir(directory.path().join("locks"))
                .unwrap()
                .any(is_whole)
            {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            let error = repository.check(None).await.unwrap_err();
            assert!(!error.may_be_damage(), "{error}");
            Ok(b"data".to_vec())
        };
        repository.save(&[], stream::once(check)).await.unwrap();
        repository.check(None).await.unwrap();

        fs::remove_dir_all(directory.path().join("index")).unwrap();
        fs::create_dir(directory.path().join("index")).unwrap();
        assert!(repository.check(None).await.unwrap_err().may_be_damage());
    }
}
