//! Finds the node's containers, and reads the log of each from its cursor on.

use std::{collections::BTreeSet, convert::Infallible, sync::Arc, time::Duration};

use futures::StreamExt;
use skep_agent_node::spec::{ContainerKind, ContainerLabels};
use skep_agent_runtime::{
    Container, ContainerEventKind, LogOptions, Output, RunState, Runtime, RuntimeError,
};
use skep_api::{Time, names};
use skep_proto::{ContainerLog, LogLine, LogShipping};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    Entry, Handles,
    cursors::{Cursor, Cursors, pass},
    lines::Splitter,
    repeats::Repeats,
};

/// After the engine has failed, or has ended a stream early.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The readers of all containers, which end when it is dropped.
struct Readers<'a> {
    handles: &'a Handles,
    settings: &'a LogShipping,
    cursors: &'a Cursors,
    entries: mpsc::Sender<Entry>,
    /// The containers that have or had a reader.
    started: BTreeSet<String>,
    tasks: JoinSet<()>,
}

/// Reads the log of one container.
struct Reader {
    runtime: Arc<dyn Runtime>,
    container: Arc<ContainerLog>,
    /// At the last line that was queued.
    cursor: Cursor,
    entries: mpsc::Sender<Entry>,
}

/// Follows the engine until the future is dropped.
pub(super) async fn all(
    handles: &Handles,
    settings: &LogShipping,
    cursors: &Cursors,
    entries: mpsc::Sender<Entry>,
) -> Infallible {
    let mut readers = Readers {
        handles,
        settings,
        cursors,
        entries,
        started: BTreeSet::new(),
        tasks: JoinSet::new(),
    };
    handles.identity.cluster_known().await;
    // The pods' labels come with their assignment, which follows the settings.
    handles.roster.assigned().await;
    loop {
        if let Err(error) = readers.follow_engine().await {
            tracing::debug!(%error, "cannot follow the containers for their logs");
        }
        sleep(RETRY_DELAY).await;
    }
}

impl Readers<'_> {
    async fn follow_engine(&mut self) -> Result<(), RuntimeError> {
        let runtime = &self.handles.runtime;
        let labels = self.handles.identity.labels();
        let mut events = runtime.events(&labels).await?;
        let containers = runtime.containers(&labels).await?;
        let ids = BTreeSet::from_iter(containers.iter().map(|container| container.id.as_str()));
        self.forget(|id| ids.contains(id));
        containers.iter().for_each(|container| self.start(container));
        while let Some(event) = events.next().await {
            match event.kind {
                ContainerEventKind::Started => runtime
                    .container(&event.id)
                    .await?
                    .iter()
                    .for_each(|found| self.start(found)),
                ContainerEventKind::Removed => self.forget(|id| id != event.id),
                ContainerEventKind::Died | ContainerEventKind::OutOfMemory => {}
            }
            while self.tasks.try_join_next().is_some() {}
        }
        Ok(())
    }

    fn forget(&mut self, exists: impl Fn(&str) -> bool) {
        self.started.retain(|id| exists(id));
        self.cursors.retain(exists);
    }

    fn start(&mut self, container: &Container) {
        let is_wanted = |labels: &ContainerLabels| {
            labels.kind != ContainerKind::Holder
                && names::is_selected(&self.settings.namespaces, &labels.pod_namespace)
        };
        let Some(labels) = ContainerLabels::parse(&container.labels).filter(is_wanted) else {
            return;
        };
        if container.state == RunState::Created || !self.started.insert(container.id.clone()) {
            return;
        }
        let pod = self.handles.roster.by_uid(&labels.pod_uid);
        let earliest = self.settings.since_millis.saturating_mul(1_000_000);
        let reader = Reader {
            runtime: self.handles.runtime.clone(),
            cursor: self.cursors.track(&container.id).map(|nanos| nanos.max(earliest)),
            entries: self.entries.clone(),
            container: Arc::new(ContainerLog {
                pod_labels: pod.iter().flat_map(|pod| pod.metadata.labels.clone()).collect(),
                namespace: labels.pod_namespace,
                pod: labels.pod_name,
                pod_uid: labels.pod_uid,
                container: labels.container_name,
                container_id: container.id.clone(),
                restarts: labels.attempt,
                image: container.image.clone(),
                lines: Vec::new(),
            }),
        };
        self.tasks.spawn(reader.run());
    }
}

impl Reader {
    /// Returns at the end of the log of a container that has exited, or when the container is gone.
    ///
    /// Docker can end a followed stream before the last line, so only a stream that was opened after the exit counts as complete.
    async fn run(mut self) {
        let mut has_exited = false;
        loop {
            let read = self.read().await;
            let state = self.runtime.container(&self.container.container_id).await;
            match (read, state.map(|found| found.map(|container| container.state))) {
                (read, Ok(None)) => return self.queue(read.unwrap_or_default()).await,
                (Ok(unfinished), _) if has_exited => return self.queue(unfinished).await,
                (Ok(_), Ok(Some(RunState::Exited { .. }))) => has_exited = true,
                _ => sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Queues the lines after the cursor until the stream ends. Returns those without a line break.
    async fn read(&mut self) -> Result<Vec<LogLine>, RuntimeError> {
        let options = LogOptions {
            follow: true,
            timestamps: true,
            since: Some(Time::from_millis(self.cursor[0].min(self.cursor[1]) / 1_000_000)),
            tail_lines: None,
        };
        let mut log = self.runtime.logs(&self.container.container_id, &options).await?;
        let mut splitters = [false, true].map(Splitter::new);
        let now = || jiff::Timestamp::now().as_nanosecond();
        let opened = Instant::now();
        let mut repeats = Repeats::new(self.cursor, now());
        while let Some(output) = log.next().await {
            let mut lines = match output? {
                Output::Stdout(bytes) => splitters[0].push(&bytes),
                Output::Stderr(bytes) => splitters[1].push(&bytes),
            };
            repeats.observe_clock(now(), opened.elapsed());
            lines.retain(|line| repeats.admit(line));
            self.queue(lines).await;
        }
        Ok(splitters
            .iter_mut()
            .filter_map(Splitter::finish)
            .filter(|line| repeats.admit(line))
            .collect())
    }

    async fn queue(&mut self, lines: Vec<LogLine>) {
        for line in lines {
            pass(&mut self.cursor, &line);
            // Fails only while this reader is being ended.
            self.entries.send((self.container.clone(), line)).await.ok();
        }
    }
}
