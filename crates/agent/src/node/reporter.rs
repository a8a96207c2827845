//! Reports the node's status: measured every few seconds, sent after a change and every five minutes.

use std::{sync::Arc, sync::atomic::Ordering, time::Duration};

use skep_api::Struct;
use skep_api::{Node, NodeCondition, convert};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior},
};

use super::{
    conditions::ENGINE_PATIENCE,
    object::{NodeView, node},
};
use crate::{clock, engine::EngineState, runtime::ImageInfo, shared::Shared};

const MEASURED_EVERY: Duration = Duration::from_secs(10);
const TOLD_EVERY: Duration = Duration::from_secs(300);
const IMAGES_EVERY: Duration = Duration::from_secs(300);

struct Reporter {
    shared: Arc<Shared>,
    engine: watch::Receiver<EngineState>,
    hello: watch::Sender<Struct>,
    images: Vec<ImageInfo>,
    /// The time of the last list of images, and the change counter at that time.
    listed: Option<(Instant, u64)>,
    told: Option<(Instant, Node)>,
}

/// Runs for ever. `hello` has the Node for registration.
pub(crate) async fn report(
    shared: Arc<Shared>,
    mut engine: watch::Receiver<EngineState>,
    hello: watch::Sender<Struct>,
) {
    let mut tick = tokio::time::interval(MEASURED_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    engine.mark_unchanged();
    let mut reporter = Reporter {
        shared: Arc::clone(&shared),
        engine: engine.clone(),
        hello,
        images: Vec::new(),
        listed: None,
        told: None,
    };
    loop {
        reporter.tell().await;
        let away = engine.borrow().away.is_some();
        tokio::select! {
                   _ = tick.tick() => {
        super::refresh(&shared, None);
        }
                   () = shared.node_changed.notified() => {}
                   changed = engine.changed() => if changed.is_err() { return },
                   // Reports again when the engine's outage has lasted long enough to matter.
                   () = tokio::time::sleep(ENGINE_PATIENCE), if away => {}
               }
    }
}

impl Reporter {
    async fn tell(&mut self) {
        let engine = self.engine.borrow().clone();
        if engine.away.is_none() && engine.info.is_some() {
            self.list_images().await;
        }
        let pressures = self.shared.pressures();
        let facts = self.shared.machine.facts();
        let bridge = self.shared.bridge();
        let trouble = self.shared.trouble();
        let before: &[NodeCondition] = self
            .told
            .as_ref()
            .map_or(&[], |(_, node)| &node.status.conditions);
        let view = NodeView {
            config: &self.shared.config,
            devices: &self.shared.devices,
            facts: &facts,
            host_ip: self.shared.host_ip(),
            barred: self.shared.home.barred(),
            engine: &engine,
            bridge: &bridge,
            pressures: &pressures,
            trouble: trouble.as_deref(),
            images: &self.images,
            ingress: self.shared.ingress.standing(),
            announced: self.shared.announced(),
            before,
        };
        let node = node(&view, clock::now());
        let is_due = self
            .told
            .as_ref()
            .is_none_or(|(at, told)| at.elapsed() >= TOLD_EVERY || differs(told, &node));
        if is_due {
            let document = convert::to_struct(&node.clone().into());
            self.hello.send_replace(document.clone());
            self.shared.outbox.node(document);
            self.told = Some((Instant::now(), node));
        }
    }

    /// Listing images is expensive: only after a change, and every five minutes.
    async fn list_images(&mut self) {
        let changes = self.shared.image_changes.load(Ordering::Relaxed);
        let is_fresh = self
            .listed
            .is_some_and(|(at, known)| known == changes && at.elapsed() < IMAGES_EVERY);
        if is_fresh {
            return;
        }
        if let Ok(images) = self.shared.runtime.images().await {
            self.images = images;
            self.listed = Some((Instant::now(), changes));
        }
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
