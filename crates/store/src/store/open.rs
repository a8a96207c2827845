//! Opens a store: loads its directory, starts Raft, and spawns the background tasks.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, Once, Weak, atomic::Ordering::Relaxed},
    thread,
    time::Duration,
};

use openraft::{ReadPolicy, ServerState, async_runtime::watch::WatchReceiver, errors::RaftError};
use skep_state::State;
use skep_sys::Locked;
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{Inner, Store};
use crate::{
    MembershipError, OpenError, StoreConfig, batch,
    blocking::blocking,
    compaction::Compactor,
    directory::Directory,
    disk_pressure,
    identity::StoreIdentity,
    leadership::{Leadership, describe, view_of},
    log::{Log, open_log, unreadable},
    machine::{Machine, Raft, Shared},
    pace::{Pace, keep_heartbeats},
    peers::{Incoming, Manage, Network, Peers},
    periodic_snapshots::Backups,
    queues::ProposalQueues,
    raft::SnapshotMeta,
    reads,
    reseal::{finish_exchange, reseal},
    sequence::Sequencer,
    shrink::shrink_after_writes,
    snapshot::{Head, Snapshots},
    vault::Seal,
    witness,
};

/// The most attempts to open a directory that is locked.
const OPEN_ATTEMPTS: u32 = 10;

const OPEN_PAUSE: Duration = Duration::from_millis(100);

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout of an attempt to announce this server's address.
const ANNOUNCE_LIMIT: Duration = Duration::from_secs(5);

const ANNOUNCE_PAUSE: Duration = Duration::from_secs(1);

/// The most entries in one append to a follower; their size is limited as well.
const ENTRIES_AT_ONCE: u64 = 4096;

/// The content of an opened directory, before the consensus library starts.
struct Opened {
    directory: Directory,
    log: Log,
    snapshots: Snapshots,
    head: Head,
    state: State,
}

/// The components of a running store.
struct Components {
    log: Log,
    shared: Arc<Shared>,
    snapshots: Arc<Snapshots>,
    sending: Arc<Sequencer>,
}

impl Store {
    /// Opens a store; [`crate::Start`] decides what happens to an empty directory. A server that is the only voter returns
    /// once it is the leader and has applied its log. Any other server returns at once, and finds the leader, or waits to
    /// be added, in the background.
    ///
    /// # Errors
    /// The message names the file at fault and the remedy. Acknowledged writes are never discarded silently.
    pub async fn open(config: StoreConfig) -> Result<Self, OpenError> {
        let Opened {
            directory,
            log,
            snapshots,
            head,
            state,
        } = open_with_retries(&config).await?;
        let identity = Arc::new(StoreIdentity::new(directory));
        let sending = Arc::new(Sequencer::new());
        let shared = Arc::new(Shared::new(state, head.numbers, sending.by()));
        let snapshots = Arc::new(snapshots);
        let pace = Pace::new(config.heartbeat);
        let log = log.paced(pace.clone());
        let peers = Arc::new(Peers::new(
            identity.clone(),
            config.transport.clone(),
            pace.clone(),
        ));
        let machine = Machine::new(identity.clone(), shared.clone(), snapshots.clone(), head.meta);
        let network = Network {
            me: config.member.id,
            peers: peers.clone(),
            seal: snapshots.seal().clone(),
        };
        let mut tasks = JoinSet::new();
        tasks.spawn(log.clone().flush_appends());
        let raft = Raft::new(
            config.member.id,
            raft_config(&config),
            network,
            log.clone(),
            machine,
        );
        let raft = pace.scope(raft).await.map_err(|error| match error {
            RaftError::Fatal(fatal) => OpenError::Start(shared.diagnose(&fatal)),
            RaftError::APIError(error) => OpenError::Start(error.to_string()),
        })?;
        start(&raft, &config, &identity).await?;
        let kept = Components {
            log,
            shared,
            snapshots,
            sending,
        };
        Ok(Self::assemble(config, identity, peers, raft, kept, tasks))
    }

    fn assemble(
        config: StoreConfig,
        identity: Arc<StoreIdentity>,
        peers: Arc<Peers>,
        raft: Raft,
        kept: Components,
        mut tasks: JoinSet<()>,
    ) -> Self {
        let Components {
            log,
            shared,
            snapshots,
            sending,
        } = kept;
        let view = view_of(&raft.metrics().borrow_watched(), None);
        let (leads_sender, leads) = watch::channel(view.leads);
        let (members_sender, members) = watch::channel(Vec::new());
        let (view_sender, view) = watch::channel(view);
        let (failure_sender, failure) = watch::channel(None);
        let (reads, queue) = reads::queue();
        let (queues, local_queue) = ProposalQueues::new();
        let leadership = Leadership {
            peers: peers.clone(),
            shared: shared.clone(),
            view: view_sender,
            leads: leads_sender,
            members: members_sender,
            failure: failure_sender,
        };
        tasks.spawn(leadership.follow(raft.clone()));
        let compactor = Compactor {
            raft: raft.clone(),
            log: log.clone(),
            snapshots: snapshots.clone(),
            entries_max: config.snapshot_entries,
            bytes_max: config.snapshot_bytes,
        };
        tasks.spawn(compactor.run());
        tasks.spawn(shrink_after_writes(shared.clone()));
        let inner = Arc::new(Inner {
            config,
            identity,
            raft,
            log,
            shared,
            incoming: Incoming::new(snapshots.clone()),
            snapshots,
            peers,
            view,
            leads,
            members,
            failure,
            reads,
            queues,
            sending,
            short_of_space: Arc::default(),
            removing: tokio::sync::Mutex::default(),
            fork_reported: Once::new(),
            tasks: Mutex::default(),
        });
        tasks.spawn(batch::write_own(Arc::downgrade(&inner), local_queue));
        if inner.peers.any() {
            tasks.spawn(reads::answer_reads(Arc::downgrade(&inner), queue));
            tasks.spawn(announce(Arc::downgrade(&inner)));
            tasks.spawn(keep_heartbeats(Arc::downgrade(&inner), inner.peers.pace.clone()));
            if inner.config.is_witness {
                tasks.spawn(witness::decline_leadership(Arc::downgrade(&inner)));
            }
            tasks.spawn(disk_pressure::transfer_leadership_when_full(
                Arc::downgrade(&inner),
                inner.short_of_space.clone(),
            ));
        }
        if let Some(backups) = Backups::of(&inner) {
            tasks.spawn(backups.run());
        }
        *inner.tasks.locked() = tasks;
        Self {
            inner: Arc::new(inner),
        }
    }
}

/// Opens a directory, retrying while it is locked: a process that another thread has just forked holds our open files until it
/// executes its program.
async fn open_with_retries(config: &StoreConfig) -> Result<Opened, OpenError> {
    for attempt in 1.. {
        let config = config.clone();
        let opened = blocking(move || open_directory(&config))
            .await
            .map_err(|error| OpenError::Start(error.to_string()))?;
        match opened {
            Err(OpenError::Locked { .. }) if attempt < OPEN_ATTEMPTS => sleep(OPEN_PAUSE).await,
            other => return other,
        }
    }
    unreachable!("the last attempt returns")
}

fn open_directory(config: &StoreConfig) -> Result<Opened, OpenError> {
    let mut directory = Directory::open(config)?;
    let seal = Seal::new(config.vault.clone());
    finish_exchange(&directory)?;
    directory.check_log()?;
    reseal(&mut directory, &seal)?;
    // The log is scanned while the snapshot is read.
    let (snapshots, log) = thread::scope(|scope| {
        let log = scope.spawn(|| open_log(&directory, &seal));
        let snapshots = Snapshots::open(directory.snapshot_dir(), seal.clone(), config.free_bytes_min / 2);
        (snapshots, log.join().expect("reading does not panic"))
    });
    let (snapshots, loaded) = snapshots?;
    let log = log?.delayed(config.disk_delay.clone());
    // Raft persists a vote before it writes or receives any entry.
    if loaded.is_some() && !log.has_vote() {
        return Err(OpenError::Emptied {
            path: directory.log_dir(),
        });
    }
    let (head, state) = loaded.unwrap_or_default();
    check_contiguous(&directory.dir, &log, &head.meta)?;
    let logged = log.last().map_or(0, |id| id.index + 1);
    let covered = head.meta.last_log_id.map_or(0, |id| id.index + 1);
    let bytes = log
        .check(covered)
        .map_err(|error| unreadable(directory.log_dir(), &error))?;
    let growth = log.growth();
    growth.entries.store(logged.saturating_sub(covered), Relaxed);
    growth.bytes.store(bytes, Relaxed);
    Ok(Opened {
        directory,
        log,
        snapshots,
        head,
        state,
    })
}

/// The log must continue where the snapshot ends.
pub(crate) fn check_contiguous(dir: &Path, log: &Log, meta: &SnapshotMeta) -> Result<(), OpenError> {
    let snapshot_end = meta.last_log_id.map(|id| id.index);
    match log.purged().map(|id| id.index) {
        Some(log_after) if snapshot_end.is_none_or(|end| end < log_after) => Err(OpenError::Gap {
            dir: dir.to_owned(),
            log_after,
            snapshot_end,
        }),
        _ => Ok(()),
    }
}

fn raft_config(config: &StoreConfig) -> Arc<openraft::Config> {
    let heartbeat = u64::try_from(config.heartbeat.as_millis())
        .unwrap_or(u64::MAX)
        .max(10);
    let config = openraft::Config {
        cluster_name: "skep".to_owned(),
        heartbeat_interval: heartbeat,
        // The election timeout is this value plus a random part up to the maximum below.
        election_timeout_min: heartbeat * 5 / 2,
        election_timeout_max: heartbeat * 4,
        max_payload_entries: ENTRIES_AT_ONCE,
        // `compaction` decides when to take snapshots and purge the log.
        snapshot_policy: openraft::SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        enable_pre_vote: Some(true),
        // A restart triggers an election: the new leader's first entry commits everything in the log.
        enable_leader_restore: Some(false),
        // A follower whose disk was restored gets the entries again; `reversion` guards the elections meanwhile.
        allow_log_reversion: Some(true),
        backoff: Some("50ms ...1s".to_owned()),
        // Enabled once there is a second member.
        enable_tick: false,
        ..openraft::Config::default()
    };
    Arc::new(config.validate().expect("the intervals are in order"))
}

/// Initializes the first server, or re-elects the only voter, and returns once its log is applied. A server in a larger
/// cluster continues in the background.
async fn start(raft: &Raft, config: &StoreConfig, identity: &StoreIdentity) -> Result<(), OpenError> {
    let failed = |error: &dyn std::fmt::Display| OpenError::Start(error.to_string());
    let me = config.member.id;
    let initialized = raft
        .is_initialized()
        .await
        .map_err(|fatal| failed(&describe(&fatal)))?;
    if initialized {
        let voters: Vec<u64> = raft.voter_ids().collect();
        if voters != [me] {
            return check_transport(config, voters.len());
        }
        raft.trigger()
            .elect(false)
            .await
            .map_err(|fatal| failed(&describe(&fatal)))?;
    } else if identity.joins() {
        return check_transport(config, 1);
    } else {
        let members = BTreeMap::from([(me, config.member.node_info())]);
        raft.initialize(members).await.map_err(|error| failed(&error))?;
    }
    raft.wait(Some(START_TIMEOUT))
        .state(ServerState::Leader, "the only voter leads")
        .await
        .map_err(|error| failed(&error))?;
    raft.ensure_linearizable(ReadPolicy::ReadIndex)
        .await
        .map_err(|error| failed(&error))?;
    identity.set_ready()
}

/// Several servers need a transport.
fn check_transport(config: &StoreConfig, servers: usize) -> Result<(), OpenError> {
    match config.transport {
        Some(_) => Ok(()),
        None => Err(OpenError::Several {
            dir: config.dir.clone(),
            servers,
        }),
    }
}

/// Announces this server's name and address to the others if they know different ones; retries until it succeeds or the
/// store is dropped.
async fn announce(inner: Weak<Inner>) {
    loop {
        let Some(inner) = inner.upgrade() else { return };
        let mut view = inner.view.clone();
        let member = inner.config.member.clone();
        let known = view.borrow_and_update().member(member.id).cloned();
        let differs = known.is_some_and(|known| known != member);
        if differs && let Err(error) = inner.manage(Manage::Update(member), ANNOUNCE_LIMIT).await {
            tracing::debug!(%error, "cannot announce this server's address yet");
            if let MembershipError::Lives(living) = error {
                inner.identity.displace(living);
            }
        }
        drop(inner);
        let changed = view.changed();
        let changed = if differs {
            timeout(ANNOUNCE_PAUSE, changed).await
        } else {
            Ok(changed.await)
        };
        if matches!(changed, Ok(Err(_))) {
            return;
        }
    }
}
