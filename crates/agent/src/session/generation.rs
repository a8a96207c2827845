//! [`Generations`]: advances the generation of the data directory, by which the cluster tells it from its older copies.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use skep_agent_node::Roster;
use skep_agent_runtime::blocking::blocking;
use skep_proto::{Generation, GenerationRecorded};
use skep_sys::{
    Locked,
    file::{Durability, Mode, replace},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

const FILE: &str = "node.generation";

/// The shortest and the longest time between two advances in one session. A copy is noticed once an advance has followed it.
const INTERVAL_MIN: Duration = Duration::from_secs(30);
const INTERVAL_MAX: Duration = Duration::from_hours(1);

/// The generation on disk.
pub(super) struct Generations {
    /// Locked during a write, which may outlast the session that began it.
    path: Mutex<PathBuf>,
    /// Only what is durable; `None` if the disk has taken none.
    held: watch::Sender<Option<Generation>>,
    has_backed_up: AtomicBool,
    is_with_only_server: AtomicBool,
}

impl Generations {
    /// A directory without a readable generation begins anew. Blocks.
    pub(super) fn open(data_dir: &Path) -> Arc<Self> {
        let path = data_dir.join(FILE);
        let found = fs::read_to_string(&path).ok().and_then(|text| parse(&text));
        let generations = Self {
            path: Mutex::new(path),
            held: watch::Sender::new(found),
            has_backed_up: AtomicBool::default(),
            is_with_only_server: AtomicBool::default(),
        };
        generations.change(|held| {
            held.or_else(|| {
                Some(Generation {
                    directory: rand::random(),
                    token: rand::random(),
                    ..Generation::default()
                })
            })
        });
        Arc::new(generations)
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Option<Generation>> {
        self.held.subscribe()
    }

    /// A copy from before a backup must not be saved after it.
    pub(super) fn note_backup(&self) {
        self.has_backed_up.store(true, Ordering::Relaxed);
    }

    /// An image of the only server's machine has both sides of the comparison, so a single board is spared the writes.
    pub(super) fn set_with_only_server(&self, is_so: bool) {
        self.is_with_only_server.store(is_so, Ordering::Relaxed);
    }

    /// Advances at the start of a session, and then after changes of the pods, after backups, and hourly.
    pub(super) async fn keep(
        self: Arc<Self>,
        mut recorded: watch::Receiver<Option<GenerationRecorded>>,
        roster: &Roster,
    ) -> Infallible {
        let pods = || BTreeSet::from_iter(roster.all().iter().map(|pod| pod.metadata.uid.clone()));
        let mut number = self.confirm(&mut recorded).await;
        loop {
            let before = pods();
            let since = Instant::now();
            self.has_backed_up.store(false, Ordering::Relaxed);
            self.write(move |held| Generation {
                number: number.saturating_add(1),
                token: rand::random(),
                recorded: number,
                ..held
            })
            .await;
            number = self.confirm(&mut recorded).await;
            loop {
                sleep(INTERVAL_MIN).await;
                let is_due = || {
                    since.elapsed() >= INTERVAL_MAX
                        || self.has_backed_up.load(Ordering::Relaxed)
                        || pods() != before
                };
                if !self.is_with_only_server.load(Ordering::Relaxed) && is_due() {
                    break;
                }
            }
        }
    }

    /// Waits until the cluster has recorded the held generation, which a server of 1.0.0 never does. Returns its number.
    async fn confirm(self: &Arc<Self>, recorded: &mut watch::Receiver<Option<GenerationRecorded>>) -> u64 {
        loop {
            let latest = *recorded.borrow_and_update();
            if let Some(GenerationRecorded { token, number }) = latest {
                let confirmed = move |held: Generation| match held.token == token {
                    true => Generation {
                        number,
                        recorded: number,
                        ..held
                    },
                    false => held,
                };
                self.write(confirmed).await;
                if self.held.borrow().is_some_and(|held| held.token == token) {
                    return number;
                }
            }
            if recorded.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    async fn write(self: &Arc<Self>, change: impl FnOnce(Generation) -> Generation + Send + 'static) {
        let generations = Arc::clone(self);
        blocking(move || generations.change(|held| held.map(change))).await;
    }

    /// On a disk that takes no write, the generation stays as it is. Blocks.
    fn change(&self, change: impl FnOnce(Option<Generation>) -> Option<Generation>) {
        let path = self.path.locked();
        let before = *self.held.borrow();
        let Some(after) = change(before).filter(|after| Some(*after) != before) else {
            return;
        };
        let Generation {
            directory,
            number,
            token,
            recorded,
        } = after;
        let text = format!("{directory} {number} {token} {recorded}\n");
        match replace(&path, text, Mode::Umask, Durability::Synced) {
            Ok(()) => drop(self.held.send_replace(Some(after))),
            Err(error) => tracing::warn!(%error, "cannot write {}", path.display()),
        }
    }
}

fn parse(text: &str) -> Option<Generation> {
    let mut numbers = text.split_whitespace().map(|number| number.parse().ok());
    Some(Generation {
        directory: numbers.next()??,
        number: numbers.next()??,
        token: numbers.next()??,
        recorded: numbers.next()??,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_outlasts_the_agent_and_a_damaged_one_begins_anew() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Generations::open(directory.path()).held.borrow().unwrap();
        let first = open();
        assert_eq!(open(), first);
        fs::write(directory.path().join(FILE), "1 2 x").unwrap();
        assert_ne!(open().directory, first.directory);
    }
}
