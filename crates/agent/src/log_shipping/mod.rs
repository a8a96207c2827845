//! Ships the lines of containers to a server, for the telemetry exports. Idle while none wants them.
//!
//! The engine's log files are the buffer: a cursor moves once a server has the lines, and reading waits while none answers.

mod cursors;
mod follow;
mod lines;
mod repeats;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_agent_node::{Link, NodeIdentity, Roster, config::AgentConfig};
use skep_agent_runtime::Runtime;
use skep_grpc::node_client::NodeClient;
use skep_proto::{ContainerLog, LogLine, LogShipping, ShipLogsRequest};
use skep_sys::Backoff;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep, timeout, timeout_at},
};

use self::cursors::Cursors;

/// How long lines are gathered for a request, unless they fill one before.
const BATCH_DELAY: Duration = Duration::from_secs(2);
const REQUEST_BYTES_MAX: usize = 512 << 10;

/// A line's share of a request, besides its text.
const LINE_OVERHEAD_BYTES: usize = 48;

/// Longer than a server's timeout for a receiver.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(3);

/// Between the readers and the requests.
const QUEUED_LINES_MAX: usize = 64;

/// The servers' settings; `None` while no export wants logs.
pub(crate) type LogSettings = watch::Sender<Option<LogShipping>>;

/// The handles used for shipping.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) link: Arc<Link>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) log_settings: LogSettings,
}

/// A line, and the description of its container.
type Entry = (Arc<ContainerLog>, LogLine);

/// Runs for ever. New settings start all readers again, at their cursors.
pub(crate) async fn run(handles: Arc<Handles>) {
    let mut changes = handles.log_settings.subscribe();
    loop {
        let settings = changes.borrow_and_update().clone();
        let Some(settings) = settings else {
            changes.changed().await.expect("the handles keep the sender");
            continue;
        };
        let cursors = Arc::new(Cursors::load(&handles.config.data_dir));
        let (entries, queued) = mpsc::channel(QUEUED_LINES_MAX);
        tokio::select! {
            never = follow::all(&handles, &settings, &cursors, entries) => match never {},
            () = ship(&handles, &cursors, queued, changes.clone()) => {}
        }
    }
}

/// Returns when the settings have changed, but not during a request: its lines would be sent twice.
async fn ship(
    handles: &Handles,
    cursors: &Arc<Cursors>,
    mut queued: mpsc::Receiver<Entry>,
    mut changes: watch::Receiver<Option<LogShipping>>,
) {
    loop {
        let containers = tokio::select! {
            containers = gather(&mut queued) => containers,
            _ = changes.changed() => return,
        };
        let request = ShipLogsRequest {
            node_name: handles.config.node_name.clone(),
            containers,
        };
        let mut backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));
        while let Err(why) = send(handles, request.clone()).await {
            tracing::debug!(why, "cannot ship logs");
            tokio::select! {
                () = sleep(backoff.next_jittered()) => {}
                _ = changes.changed() => return,
            }
        }
        cursors.advance(&request.containers).await;
    }
}

async fn gather(queued: &mut mpsc::Receiver<Entry>) -> Vec<ContainerLog> {
    let mut logs = BTreeMap::<String, ContainerLog>::new();
    let mut bytes = 0;
    let mut next = queued.recv().await;
    let deadline = Instant::now() + BATCH_DELAY;
    while let Some((container, line)) = next {
        bytes += line.text.len() + LINE_OVERHEAD_BYTES;
        let log = logs
            .entry(container.container_id.clone())
            .or_insert_with(|| (*container).clone());
        log.lines.push(line);
        if bytes >= REQUEST_BYTES_MAX {
            break;
        }
        next = timeout_at(deadline, queued.recv()).await.ok().flatten();
    }
    logs.into_values().collect()
}

async fn send(handles: &Handles, request: ShipLogsRequest) -> Result<(), String> {
    let connection = handles.link.upstream().borrow().connection.clone();
    let mut client = NodeClient::new(connection.ok_or("no server is connected")?);
    let answer = timeout(REQUEST_TIMEOUT, client.ship_logs(request)).await;
    answer
        .map_err(|_| "the server does not answer")?
        .map(drop)
        .map_err(|status| status.message().to_owned())
}
