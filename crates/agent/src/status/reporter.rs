//! Reports the node's status: measured every few seconds, sent after a change and every five minutes.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use skep_agent_node::clock;
use skep_agent_runtime::ImageInfo;
use skep_api::{Node, NodeCondition, Struct, convert};
use skep_observe_evidence::Part;
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior},
};

use super::{
    conditions::ENGINE_TIMEOUT,
    handles::Handles,
    object::{NodeView, node},
};
use crate::engine::EngineState;

const MEASURED_EVERY: Duration = Duration::from_secs(10);
const REPORT_EVERY: Duration = Duration::from_secs(300);
const IMAGES_EVERY: Duration = Duration::from_secs(300);
const IMAGES_TIMEOUT: Duration = Duration::from_secs(30);
const SILENCE_MAX: Duration = Duration::from_secs(120);

struct Reporter {
    handles: Arc<Handles>,
    engine: watch::Receiver<EngineState>,
    hello: watch::Sender<Struct>,
    images: Vec<ImageInfo>,
    /// The time of the last list of images, and the change counter at that time.
    listed: Option<(Instant, u64)>,
    reported: Option<(Instant, Node)>,
}

/// Runs for ever. `hello` has the Node for registration.
pub(crate) async fn report(
    handles: Arc<Handles>,
    mut engine: watch::Receiver<EngineState>,
    hello: watch::Sender<Struct>,
) {
    let mut tick = tokio::time::interval(MEASURED_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    engine.mark_unchanged();
    let mut reporter = Reporter {
        handles: Arc::clone(&handles),
        engine: engine.clone(),
        hello,
        images: Vec::new(),
        listed: None,
        reported: None,
    };
    let witness = handles
        .health
        .evidence
        .witness(Part::Task, "node status", SILENCE_MAX);
    loop {
        reporter.report().await;
        witness.works();
        let away = engine.borrow().away.is_some();
        tokio::select! {
            _ = tick.tick() => {
                super::refresh(&handles.machine_monitor, None);
            }
            () = handles.health.changed.notified() => {}
            changed = engine.changed() => if changed.is_err() { return },
            // Reports again when the engine's outage has lasted long enough to matter.
            () = tokio::time::sleep(ENGINE_TIMEOUT), if away => {}
        }
    }
}

impl Reporter {
    async fn report(&mut self) {
        let engine = self.engine.borrow().clone();
        if engine.away.is_none() && engine.info.is_some() {
            self.list_images().await;
        }
        let pressures = self.handles.health.pressures();
        let facts = self.handles.machine.facts();
        let bridge = self.handles.addresses.bridge();
        let engine_error = self.handles.health.engine_error();
        let before: &[NodeCondition] = self
            .reported
            .as_ref()
            .map_or(&[], |(_, node)| &node.status.conditions);
        let view = NodeView {
            config: &self.handles.config,
            devices: &self.handles.devices,
            facts: &facts,
            host_ip: self.handles.addresses.host_ip(),
            barred: self.handles.health.barred(),
            engine: &engine,
            starts_with: super::engine::describe(&self.handles),
            bridge: &bridge,
            pressures: &pressures,
            engine_error: engine_error.as_deref(),
            images: &self.images,
            ingress: self.handles.ingress.status(),
            announced: self.handles.addresses.announced(),
            tunnels: self.handles.health.tunnels(),
            csi: &self.handles.storage.csi,
            before,
        };
        let node = node(&view, clock::now());
        let is_due = self
            .reported
            .as_ref()
            .is_none_or(|(at, reported)| at.elapsed() >= REPORT_EVERY || differs(reported, &node));
        if is_due {
            let document = convert::to_struct(&node.clone().into());
            self.hello.send_replace(document.clone());
            self.handles.outbox.node(document);
            self.reported = Some((Instant::now(), node));
        }
    }

    /// Listing images is expensive: only after a change, and every five minutes.
    async fn list_images(&mut self) {
        let changes = self.handles.images.changes.load(Ordering::Relaxed);
        let is_fresh = self
            .listed
            .is_some_and(|(at, known)| known == changes && at.elapsed() < IMAGES_EVERY);
        if is_fresh {
            return;
        }
        match tokio::time::timeout(IMAGES_TIMEOUT, self.handles.runtime.images()).await {
            Ok(Ok(images)) => self.images = images,
            Ok(Err(_)) => return,
            // The old list stays: an engine that hangs must not hold up the reports that say so.
            Err(_) => {}
        }
        self.listed = Some((Instant::now(), changes));
    }
}

/// True if two Nodes differ in more than timestamps.
fn differs(old: &Node, new: &Node) -> bool {
    let undated = |node: &Node| {
        let mut node = node.clone();
        for condition in &mut node.status.conditions {
            condition.last_heartbeat_time = None;
        }
        node
    };
    undated(old) != undated(new)
}
