//! The server's consumers of documents: admission, controllers, scheduler, autoscalers, `plan`, `what-if`, and rendering.

use std::{collections::BTreeMap, time::Duration};

use serde_json::Value;
use skep_api::{
    Condition, ConditionStatus, FieldError, HorizontalPodAutoscaler, Kind, NodePool, Object, Pod, PodPhase,
    Time, admit::Validation, validate, well_known,
};
use skep_controllers::{
    Allocation, Lease, Manager, Moment, Settings, Transaction, WriteOutcome,
    autoscaler::{self, History, Readings, Series, Usage},
    forecast, missing_defaults,
    node_autoscaler::NodeAutoscaler,
};
use skep_simulator::{Live, WhatIf};
use skep_state::{Change, DeleteOptions, Entry, Format, Outcome, Propagation, State, Verb};
use skep_test_kit::{namespace, node, start};

/// Passes of the leader in one run. Some clusters never rest, such as those whose pods keep failing.
const PASSES: usize = 6;

/// The nodes hold 6 pods, and a workload gets 2 more: no story needs more objects than this.
const OBJECTS_MAX: usize = 3000;

pub(crate) struct Cluster {
    pub(crate) state: State,
    settings: Settings,
    now: Time,
    uids: u32,
}

/// The uid that the object of a document gets.
pub(crate) fn uid_of(document: &Value) -> String {
    format!(
        "{}-{}",
        document["kind"].as_str().unwrap(),
        document["metadata"]["name"].as_str().unwrap()
    )
}

impl Cluster {
    pub(crate) fn new() -> Self {
        let mut cluster = Self {
            state: State::default(),
            settings: Settings {
                excess_pods_max: 2,
                ..Settings::default()
            },
            now: start(),
            uids: 0,
        };
        cluster.apply(vec![
            Change::new(Verb::Raise(Format::newest("test"))),
            Change::create(namespace("default")),
        ]);
        cluster.apply(missing_defaults(&cluster.state));
        for name in ["a", "b"] {
            let node = node(name).cpu("64").memory("256Gi").pods(3);
            let mut node = node
                .label(well_known::ZONE, name)
                .label(well_known::POOL, "general-pool")
                .build();
            node.status.storage_drivers = vec!["skep.io/local".to_owned()];
            cluster.apply(vec![Change::create(node)]);
        }
        cluster
    }

    /// The object as a server would store it, new or as an update.
    pub(crate) fn admit(&self, document: &Value) -> Result<Object, Vec<FieldError>> {
        let mut sent = document.clone();
        sent.as_object_mut().unwrap().remove("status");
        let mut object = self.state.decode(sent, Validation::Strict)?.object;
        object.meta_mut().uid = uid_of(document);
        match self.state.object(object.kind(), &object.key()) {
            None => drop(skep_admission::object(&self.state, &mut object)?),
            Some(live) => {
                let errors = validate::update(live, &object);
                if !errors.is_empty() {
                    return Err(errors);
                }
                skep_admission::check(&self.state, &object)?;
            }
        }
        if let Object::Service(service) = &mut object {
            Allocation::new(&self.state, &self.settings.services, 0).complete(service)?;
        }
        Ok(object)
    }

    pub(crate) fn put(&mut self, object: Object) {
        let verb = match self.state.object(object.kind(), &object.key()) {
            Some(_) => Verb::Update(Box::new(object)),
            None => Verb::Create(Box::new(object)),
        };
        self.apply(vec![Change::new(verb)]);
    }

    pub(crate) fn delete(&mut self, objects: &[Object]) {
        let options = DeleteOptions {
            propagation: Propagation::Foreground,
            ..DeleteOptions::default()
        };
        self.apply(
            objects
                .iter()
                .map(|object| Change::delete(object, options.clone()))
                .collect(),
        );
    }

    /// A new leader's first passes after a pause.
    pub(crate) fn run(&mut self, pause: Duration) {
        self.now = self.now.plus(pause);
        let mut manager = Manager::new(&self.state);
        for _ in 0..PASSES {
            self.now = self.now.plus(Duration::from_secs(1));
            let at = self.now.since(start());
            let lease = Lease { renewed: self.now };
            manager.follow(&self.state, at, |_| {});
            let draft = manager.decide(&Moment {
                state: &self.state,
                wall: self.now,
                at,
                leases: &|names| {
                    names
                        .iter()
                        .map(|name| ((*name).to_owned(), lease))
                        .collect::<BTreeMap<_, _>>()
                },
                settings: &self.settings,
            });
            let outcomes = self.apply(draft.changes);
            for (origin, outcome) in draft.origins.into_iter().zip(&outcomes) {
                manager.settle(
                    origin,
                    outcome
                        .as_ref()
                        .map_or_else(WriteOutcome::Refused, |_| WriteOutcome::Accepted),
                    at,
                );
            }
            self.apply(self.reports());
            assert!(
                self.state.len() <= OBJECTS_MAX,
                "there are {} objects",
                self.state.len()
            );
        }
        self.scale_pods();
        self.scale_nodes();
    }

    pub(crate) fn plan(&self, before: &State) {
        forecast(before, self.state.clone(), &self.settings, self.now);
    }

    pub(crate) fn what_if(&self) {
        let question = WhatIf {
            lose: vec!["node/a".to_owned()],
            drain: vec!["node/b".to_owned()],
            duration: Duration::from_secs(2),
            ..WhatIf::default()
        };
        let live = Live {
            state: self.state.clone(),
            settings: self.settings.clone(),
            voters: Vec::new(),
            now: self.now,
        };
        if let Ok(prediction) = question.predict(live, || false) {
            assert!(!prediction.to_string().is_empty());
        }
    }

    pub(crate) fn render(&self) {
        for object in self.state.all_objects() {
            let (row, _) = skep_observe_render::render(&self.settings, &self.state, object, self.now);
            assert!(!row.is_empty());
        }
    }

    /// Simulated agents: deleted pods end, some pods of jobs fail and the others succeed, and all other pods become ready.
    fn reports(&self) -> Vec<Change> {
        let bound = self
            .state
            .list::<Pod>(None)
            .filter(|pod| !pod.spec.node_name.is_empty());
        let report = |(index, pod): (usize, &Pod)| {
            let mut pod = pod.clone();
            let is_of_job = pod
                .metadata
                .controller()
                .is_some_and(|owner| owner.kind == Kind::Job.as_str());
            if pod.metadata.is_deleting() {
                return Some(Change::delete(
                    &pod.into(),
                    DeleteOptions {
                        grace_seconds: Some(0),
                        ..DeleteOptions::default()
                    },
                ));
            }
            pod.status.phase = match pod.status.phase {
                PodPhase::Pending => PodPhase::Running,
                PodPhase::Running if is_of_job && index % 2 == 0 => PodPhase::Failed,
                PodPhase::Running if is_of_job => PodPhase::Succeeded,
                _ => return None,
            };
            pod.status.pod_ip = format!("10.64.0.{}", index % 250 + 2);
            pod.status.start_time = Some(self.now);
            let ready = Condition::new("Ready", ConditionStatus::True, "", "");
            Condition::set(
                &mut pod.status.conditions,
                Condition {
                    last_transition_time: Some(self.now),
                    ..ready
                },
            );
            Some(Change::update_status(pod))
        };
        bound.enumerate().filter_map(report).collect()
    }

    fn scale_pods(&mut self) {
        let usage = Usage {
            time: self.now,
            window: Duration::ZERO,
            cpu_millis: 64_000,
            memory_bytes: 1 << 38,
        };
        let readings = Readings {
            now: self.now,
            at: self.now.since(start()),
            usage: &|_, _| Some(usage),
            custom: &vec![
                Ok(vec![Series {
                    pod: None,
                    value: f64::MAX
                }]);
                2
            ],
        };
        for autoscaler in self.state.clone().list::<HorizontalPodAutoscaler>(None) {
            self.commit(autoscaler::evaluate(
                &self.state,
                autoscaler,
                &readings,
                &mut History::default(),
            ));
        }
    }

    fn scale_nodes(&mut self) {
        let state = self.state.clone();
        for mut pool in state
            .list::<NodePool>(None)
            .filter(|pool| pool.spec.autoscaling.is_some())
            .cloned()
        {
            pool.status
                .set_condition(NodePool::PROVIDER_READY, "Simulated", None, self.now);
            self.apply(vec![Change::update_status(pool)]);
        }
        let autoscaler = NodeAutoscaler {
            state: &self.state,
            settings: &self.settings,
            now: self.now,
            observed_since: start(),
            wakes: &|_| false,
        };
        for step in [autoscaler.resize()].into_iter().chain(autoscaler.advance()) {
            self.commit(step);
        }
    }

    fn commit(&mut self, transaction: Transaction) {
        self.apply(transaction.changes);
    }

    fn apply(&mut self, mut changes: Vec<Change>) -> Vec<Outcome> {
        self.stamp(&mut changes);
        self.state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: self.now,
            changes,
        })
    }

    fn stamp(&mut self, changes: &mut [Change]) {
        for change in changes {
            match &mut change.verb {
                Verb::Create(object) if object.meta().uid.is_empty() => {
                    self.uids += 1;
                    object.meta_mut().uid = format!("uid-{}", self.uids);
                }
                Verb::All(changes) => self.stamp(changes),
                _ => {}
            }
        }
    }
}
