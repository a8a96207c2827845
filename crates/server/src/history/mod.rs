//! This server's history of the cluster. A task copies applied changes to the journal; writes never wait for it.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use skep_access::User;
use skep_api::Time;
use skep_observe_history::{Archive, Continuity, HistoryError, Journal, Retention};
use skep_state::State;
use skep_store::Vault;
use tokio::{sync::Mutex, time};

use crate::{
    ServerConfig,
    blocking::long,
    failure::Failure,
    replica::Replica,
    shares::{PerKey, Tenant},
};

/// Changes within this time are written together.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);

/// The pause after a failure, and between checkpoints while changes come faster than they can be recorded.
const BACKOFF: Duration = Duration::from_secs(30);

/// How often an idle server checks for expired segments.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);

/// How long a past state stays in memory for the further requests of a command.
const CACHED_FOR: Duration = Duration::from_secs(10);

/// How long a query waits for those before it.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);

type Cached = Option<(Time, State)>;

pub(crate) struct History {
    replica: Arc<Replica>,
    directory: PathBuf,
    vault: Arc<dyn Vault>,
    retention: Option<Retention>,
    /// Opened on first use, and again after a failure.
    journal: Mutex<Option<Journal>>,
    /// Locked for the whole of a query: each may take as much memory as the state.
    reading: Arc<Mutex<Cached>>,
    /// One query of each tenant waits for that lock at a time.
    turns: PerKey<Tenant, Mutex<()>>,
}

/// The journal's directory in a data directory.
pub(crate) fn directory(data_dir: &Path) -> PathBuf {
    data_dir.join("history")
}

/// Records changes until shutdown.
pub(crate) async fn record(history: Arc<History>) {
    let Some(retention) = history.retention else {
        return history.replica.shutdown.cancelled().await;
    };
    history
        .replica
        .shutdown
        .run_until_cancelled(follow(&history, retention))
        .await;
    if let Err(error) = history.catch_up(retention).await {
        tracing::warn!(%error, "the last changes are missing from the history");
    }
}

async fn follow(history: &History, retention: Retention) {
    let mut revisions = history.replica.revisions();
    let mut previous = Some(Continuity::Continued);
    loop {
        revisions.mark_unchanged();
        let recorded = history.catch_up(retention).await;
        let pause = match (&recorded, previous) {
            (Err(error), Some(_)) => {
                tracing::warn!(%error, "the history is not being recorded");
                BACKOFF
            }
            (Err(_), None) | (Ok(Continuity::Restarted), Some(Continuity::Restarted)) => BACKOFF,
            (Ok(_), _) => BATCH_INTERVAL,
        };
        previous = recorded.ok();
        time::sleep(pause).await;
        if previous.is_some() {
            time::timeout(EXPIRY_INTERVAL, revisions.changed()).await.ok();
        }
    }
}

impl History {
    pub(crate) fn new(replica: Arc<Replica>, config: &ServerConfig, vault: Arc<dyn Vault>) -> Self {
        Self {
            replica,
            directory: directory(&config.data_dir),
            vault,
            retention: config.history,
            journal: Mutex::default(),
            reading: Arc::default(),
            turns: PerKey::default(),
        }
    }

    /// Encrypts the journal with the vault's current key.
    pub(crate) async fn reseal(&self) -> io::Result<()> {
        let mut journal = self.journal.lock().await;
        *journal = None;
        long(|| skep_observe_history::reseal(&self.directory, self.vault.clone()))
    }

    async fn catch_up(&self, retention: Retention) -> Result<Continuity, HistoryError> {
        self.with_journal(retention, |journal| match self.replica.view() {
            // A server that joins has not received the cluster's objects yet.
            state if state.revision() == 0 => Ok(Continuity::Continued),
            state => journal.record(&state, self.replica.read_clock()),
        })
        .await
    }

    async fn with_journal<T>(
        &self,
        retention: Retention,
        work: impl FnOnce(&mut Journal) -> Result<T, HistoryError>,
    ) -> Result<T, HistoryError> {
        let mut slot = self.journal.lock().await;
        long(|| {
            let mut journal = match slot.take() {
                Some(journal) => journal,
                None => Journal::open(self.directory.clone(), self.vault.clone(), retention)?,
            };
            let result = work(&mut journal)?;
            *slot = Some(journal);
            Ok(result)
        })
    }

    /// A reader of everything that this server has applied.
    pub(crate) async fn archive(&self) -> Result<Archive, Failure> {
        let retention = self.retention.ok_or_else(|| {
            Failure::BadRequest(
                "this server keeps no history: start it with a --history-size above 0".to_owned(),
            )
        })?;
        let archive = self.with_journal(retention, |journal| {
            let state = self.replica.view();
            let clock = self.replica.read_clock();
            if let Err(error) = journal.record(&state, clock) {
                tracing::debug!(%error, "a query finds a gap at the end of the history");
            }
            Ok(journal.archive(&state, clock.now))
        });
        Ok(archive.await?)
    }

    pub(crate) async fn read_lock(
        &self,
        user: &User,
    ) -> Result<tokio::sync::MutexGuard<'_, Cached>, Failure> {
        let in_turn = async {
            let turn = self.turns.get(Tenant::of(user), Mutex::default);
            let _turn = turn.lock().await;
            self.reading.lock().await
        };
        time::timeout(QUEUE_TIMEOUT, in_turn)
            .await
            .map_err(|_| Failure::Unavailable("the history is busy with other queries: try again".to_owned()))
    }

    pub(crate) async fn state_at(&self, user: &User, at: Time) -> Result<State, Failure> {
        let mut cached = self.read_lock(user).await?;
        cached.take_if(|(time, _)| *time != at);
        if let Some((_, state)) = &*cached {
            return Ok(state.clone());
        }
        let archive = self.archive().await?;
        let state = long(|| archive.state_at(at))?;
        *cached = Some((at, state.clone()));
        let reading = self.reading.clone();
        tokio::spawn(async move {
            time::sleep(CACHED_FOR).await;
            reading.lock().await.take_if(|(time, _)| *time == at);
        });
        Ok(state)
    }
}

impl From<HistoryError> for Failure {
    fn from(error: HistoryError) -> Self {
        match error {
            HistoryError::TooEarly(_) | HistoryError::Gap { .. } => Self::Expired(error.to_string()),
            _ => Self::Internal(format!("the history cannot be read: {error}")),
        }
    }
}
