//! Rollouts with settings under `skep.io/`. In each simulated second the leader forgets its timers, and ends with a resync that
//! must change nothing.

mod blue_green;
mod canary;
mod checks;
mod config;
mod rollback;
mod traffic;

use std::collections::BTreeMap;

use serde_json::Value;
use skep_api::{
    Kind, Object, ObjectKey, Pod,
    rollout::{self, Request, RolloutPhase, RolloutStatus},
};
use skep_state::Change;
use skep_test_kit::{daemon_set, deployment, stateful_set};

use crate::sim::Sim;

/// A cluster with the workload `web`: three pods of `v1`, which are stable.
struct Web {
    sim: Sim,
    kind: Kind,
}

impl Web {
    fn new(kind: Kind, settings: &[(&str, &str)]) -> Self {
        let mut object = match kind {
            Kind::Deployment => deployment("web", 3).image("v1").rolling(1, 0).object(),
            Kind::StatefulSet => stateful_set("web", 3).image("v1").object(),
            _ => daemon_set("web").image("v1").object(),
        };
        let settings = settings
            .iter()
            .map(|(key, value)| (key.to_string(), value.to_string()));
        object.meta_mut().annotations.extend(settings);
        let mut web = Self {
            sim: Sim::new(),
            kind,
        };
        web.sim.create(object);
        web.run(30);
        assert!(web.is_complete());
        web
    }

    fn object(&self) -> &Object {
        self.sim
            .state
            .object(self.kind, &ObjectKey::new("default", "web"))
            .unwrap()
    }

    fn status(&self) -> &RolloutStatus {
        self.object().rollout().unwrap()
    }

    fn is_complete(&self) -> bool {
        self.status().phase == RolloutPhase::Complete
    }

    /// The reason of the rollback, without the revisions.
    fn rolled_back(&self) -> Option<&str> {
        Some(
            self.object()
                .meta()
                .annotations
                .get(rollout::ROLLED_BACK)?
                .split_once(": ")?
                .1,
        )
    }

    fn edit(&mut self, edit: impl FnOnce(&mut Value)) -> &mut Self {
        let mut document = self.object().to_value();
        edit(&mut document);
        self.sim
            .propose(Change::update(Object::from_value(document).unwrap()))
            .unwrap();
        self.sim.settle();
        self
    }

    fn image(&mut self, image: &str) -> &mut Self {
        self.edit(|web| web["spec"]["template"]["spec"]["containers"][0]["image"] = image.into())
    }

    fn spec(&mut self, field: &str, value: impl Into<Value>) -> &mut Self {
        self.edit(|web| web["spec"][field] = value.into())
    }

    fn annotate(&mut self, key: &str, value: &str) -> &mut Self {
        self.edit(|web| web["metadata"]["annotations"][key] = value.into())
    }

    fn request(&mut self, request: Request) -> &mut Self {
        self.annotate(rollout::REQUEST, &request.text(self.status()))
    }

    /// Lets time pass, and returns the pods then.
    fn run(&mut self, secs: u64) -> String {
        for _ in 0..secs {
            self.sim.forget();
            self.sim.advance(1);
            self.give_addresses();
        }
        let active = self
            .sim
            .pods()
            .into_iter()
            .filter(|pod| !pod.metadata.is_deleting() && !pod.is_terminal());
        by_image(active)
    }

    /// A line for each of the next seconds in which the pods or the status change.
    fn follow(&mut self, secs: u64) -> String {
        let mut last = String::new();
        let mut lines = String::new();
        for second in 1..=secs {
            let line = format!(
                "{} | {:?} {}",
                self.run(1),
                self.status().phase,
                self.status().message
            );
            if line != last {
                lines += &format!("{second}s: {}\n", line.trim_end());
                last = line;
            }
        }
        lines
    }

    fn give_addresses(&mut self) {
        let state = self.sim.state.clone();
        for pod in state.list::<Pod>(None).filter(|pod| pod.status.pod_ip.is_empty()) {
            let number: u32 = pod.metadata.uid.trim_start_matches("uid-").parse().unwrap();
            let address = format!("10.1.{}.{}", number / 256, number % 256);
            self.sim
                .status::<Pod>(&pod.metadata.name, |pod| pod.status.pod_ip = address);
        }
        self.sim.settle();
    }

    /// From now on, fewer ready pods fail the test.
    fn keep_ready(&mut self, least: usize) {
        self.sim.invariant = Some(Box::new(move |state| {
            let ready = state
                .list::<Pod>(None)
                .filter(|pod| pod.is_ready() && !pod.metadata.is_deleting());
            assert!(ready.count() >= least, "fewer than {least} pods are ready");
        }));
    }
}

/// Runs a test for each kind, within the kind's `maxUnavailable`.
fn each_kind(settings: &[(&str, &str)], test: impl Fn(&mut Web)) {
    for kind in rollout::KINDS {
        println!("{kind}");
        let mut web = Web::new(kind, settings);
        web.keep_ready(if kind == Kind::Deployment { 3 } else { 2 });
        test(&mut web);
    }
}

/// `2 v1, 1 v2`.
fn by_image<'a>(pods: impl Iterator<Item = &'a Pod>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    pods.for_each(|pod| *counts.entry(&pod.spec.containers[0].image).or_default() += 1);
    let counts: Vec<_> = counts
        .iter()
        .map(|(image, count)| format!("{count} {image}"))
        .collect();
    counts.join(", ")
}
