//! Compatibility of the log: servers of several releases apply the same entries, and their states have to be equal.
//!
//! Each line of `released/N.jsonl` is an entry and what came of it under format N. A rule of `apply` that has to change asks
//! [`State::format`]; what a released format makes of these entries stays. `RECORD_FORMAT=N` writes the file of a new release.

use std::{env, fmt::Write as _, fs, path::PathBuf};

use serde::{Deserialize, Serialize};
use skep_api::{
    Condition, ConditionStatus, IntOrString, Kind, LabelSelector, Object, ObjectKey, ObjectMeta,
    PodDisruptionBudget, PodPhase, ResourceQuota,
};
use skep_state::{
    Change, DeleteOptions, Entry, Format, Outcome, Precondition, Propagation, Sent, State, Verb,
};
use skep_test_kit::{at, config_map, deployment, namespace, node, pod, quantity, replica_set};

const RELEASED: [u32; 22] = [
    1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23,
];
const ENTRIES: u64 = 200;

#[derive(Serialize, Deserialize)]
struct Line {
    entry: Entry,
    came: String,
}

#[test]
fn a_released_format_makes_the_same_of_a_log_as_ever() {
    for format in RELEASED {
        let path =
            PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/it/released/{format}.jsonl"));
        if env::var("RECORD_FORMAT").is_ok_and(|number| number == format.to_string()) {
            fs::write(&path, record(format)).expect("the directory takes files");
        }
        let mut state = at_format(format);
        for (number, line) in fs::read_to_string(&path).expect("a log").lines().enumerate() {
            let Line { entry, came } = serde_json::from_str(line).expect("an entry");
            let outcomes = state.apply(&entry);
            assert_eq!(
                summary(&outcomes, &state),
                came,
                "entry {number} under format {format}: {entry:#?}\n{outcomes:#?}"
            );
        }
    }
}

fn at_format(number: u32) -> State {
    let mut state = State::default();
    let program = "".into();
    let raise = Change::new(Verb::Raise(Format { number, program }));
    state.apply(&entry(0, vec![raise]));
    state
}

/// A short summary that changes with any outcome and with the state's snapshot.
fn summary(outcomes: &[Outcome], state: &State) -> String {
    let mut text = String::new();
    for outcome in outcomes {
        match outcome {
            Ok(applied) => write!(text, "{:?} {}; ", applied.effect, applied.revision),
            Err(refusal) => write!(text, "{refusal}; "),
        }
        .expect("memory");
    }
    let outcomes = serde_json::to_vec(outcomes).expect("outcomes are written to snapshots");
    let state = state.records().flatten();
    write!(text, "{:016x}", fingerprint(outcomes.into_iter().chain(state))).expect("memory");
    text
}

/// FNV-1a: the same with every compiler.
fn fingerprint(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

fn entry(step: u64, changes: Vec<Change>) -> Entry {
    Entry {
        request_id: if step % 5 == 4 {
            format!("r{}", step / 7)
        } else {
            String::new()
        },
        sent: (step % 3 == 1).then_some(Sent {
            by: step % 2,
            number: step / 4,
            settled: (step / 4).saturating_sub(9),
        }),
        now: at(step),
        changes,
    }
}

/// Generates a log with every verb, for existing and missing objects.
fn record(format: u32) -> String {
    let mut state = at_format(format);
    let mut rng = Rng(7);
    let mut lines = String::new();
    for step in 0..ENTRIES {
        let count = 1 + rng.roll(2);
        let mut changes: Vec<Change> = match step {
            0 => ["default", "other"]
                .map(|name| Change::create(namespace(name)))
                .into(),
            _ => (0..count)
                .map(|part| rng.change(&state, step * 10 + part))
                .collect(),
        };
        if rng.roll(8) == 0 {
            let template = rng.pod(step * 10 + 7);
            changes.push(Change::create(template));
            changes.extend(["x", "y"].map(|name| {
                let name = format!("{name}{step}");
                let uid = format!("copy-{name}");
                Change::new(Verb::CreateLike { name, uid })
            }));
        }
        let entry = entry(step, changes);
        let outcomes = state.apply(&entry);
        let came = summary(&outcomes, &state);
        lines += &serde_json::to_string(&Line { entry, came }).expect("entries are written as JSON");
        lines.push('\n');
    }
    lines
}

struct Rng(u64);

impl Rng {
    /// A random number below `sides`.
    fn roll(&mut self, sides: usize) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % sides as u64
    }

    fn one_of<T: Clone>(&mut self, items: &[T]) -> T {
        items[usize::try_from(self.roll(items.len())).expect("a small number")].clone()
    }

    fn object(&mut self, state: &State) -> Object {
        let all: Vec<_> = Kind::ALL
            .into_iter()
            .flat_map(|kind| state.objects(kind, None))
            .collect();
        (**self.one_of(&all)).clone()
    }

    fn change(&mut self, state: &State, step: u64) -> Change {
        let object = self.object(state);
        let grace = self.one_of(&[None, Some(0), Some(30), Some(-1)]);
        let propagation = self.one_of(&[
            Propagation::Background,
            Propagation::Background,
            Propagation::Foreground,
            Propagation::Orphan,
        ]);
        let options = DeleteOptions {
            grace_seconds: grace,
            propagation,
        };
        let pods: Vec<ObjectKey> = state.objects(Kind::Pod, None).map(|pod| pod.key()).collect();
        let pod = if pods.is_empty() {
            object.key()
        } else {
            self.one_of(&pods)
        };
        let verb = match self.roll(14) {
            0..5 => Verb::Create(Box::new(self.fresh(step))),
            5 => Verb::Update(Box::new(self.changed(object))),
            6 => Verb::Update(Box::new(released(object))),
            7 => return Change::update(self.changed(object)),
            8 | 9 => Verb::UpdateStatus(Box::new(self.reported(object))),
            10 => Verb::Delete {
                kind: object.kind(),
                key: object.key(),
                options,
            },
            11 => Verb::Bind {
                pod,
                node: self.one_of(&["a", "b"]).to_owned(),
            },
            12 => Verb::Evict { pod, options },
            _ => Verb::All(vec![
                Change::create(self.fresh(step)),
                Change::update(self.changed(object)),
            ]),
        };
        let only_if = self.one_of(&[
            Precondition::default(),
            Precondition::default(),
            Precondition {
                uid: None,
                revision: Some(step),
            },
        ]);
        Change { only_if, verb }
    }

    fn pod(&mut self, step: u64) -> Object {
        let name = format!("p{}", step % 40);
        let pod = pod(&name)
            .uid(&format!("u{step}"))
            .label("app", self.one_of(&["web", "db"]));
        let pod = pod
            .namespace(self.one_of(&["default", "other"]))
            .cpu(self.one_of(&["100m", "1"]));
        if self.roll(2) == 0 {
            pod.ready().object()
        } else {
            pod.object()
        }
    }

    fn fresh(&mut self, step: u64) -> Object {
        let name = self.one_of(&["a", "b", "c"]);
        let uid = format!("u{step}");
        let metadata = ObjectMeta {
            name: name.to_owned(),
            namespace: "default".to_owned(),
            uid: uid.clone(),
            ..ObjectMeta::default()
        };
        match self.roll(12) {
            0 => namespace(name).uid(&uid).object(),
            1 => node(name).uid(&uid).object(),
            2 => deployment(name, 2).uid(&uid).object(),
            3 => replica_set(name, 2).uid(&uid).finalizer("x/held").object(),
            4 => config_map(name).uid(&uid).object(),
            5 => {
                let mut quota = ResourceQuota {
                    metadata,
                    ..ResourceQuota::default()
                };
                quota.spec.hard = [("cpu", "6"), ("pods", "9"), ("count/deployments.apps", "1")]
                    .map(|(name, amount)| (name.to_owned(), quantity(amount)))
                    .into();
                quota.into()
            }
            6 => {
                let mut budget = PodDisruptionBudget {
                    metadata,
                    ..PodDisruptionBudget::default()
                };
                budget.spec.min_available = Some(IntOrString::Int(1));
                budget.spec.selector = Some(LabelSelector {
                    match_labels: [("app".to_owned(), "web".to_owned())].into(),
                    ..LabelSelector::default()
                });
                budget.status.observed_generation = 1;
                budget.status.disruptions_allowed = 2;
                budget.into()
            }
            _ => self.pod(step),
        }
    }

    fn changed(&mut self, mut object: Object) -> Object {
        let label = self.one_of(&["web", "db"]).to_owned();
        object.meta_mut().labels.insert("app".to_owned(), label);
        match &mut object {
            Object::Deployment(web) => web.spec.replicas += 1,
            Object::ConfigMap(map) => drop(map.data.insert("k".to_owned(), "v".to_owned())),
            Object::ResourceQuota(quota) => drop(quota.spec.hard.insert("pods".to_owned(), quantity("30"))),
            _ => {}
        }
        object
    }

    fn reported(&mut self, mut object: Object) -> Object {
        match &mut object {
            Object::Pod(pod) => {
                pod.status.phase = self.one_of(&[PodPhase::Running, PodPhase::Succeeded, PodPhase::Failed]);
                let ready = self.one_of(&[ConditionStatus::True, ConditionStatus::False]);
                Condition::set(&mut pod.status.conditions, Condition::new("Ready", ready, "", ""));
            }
            Object::PodDisruptionBudget(budget) => budget.status.disruptions_allowed = 1,
            Object::Deployment(web) => web.status.ready_replicas += 1,
            _ => {}
        }
        object
    }
}

/// Removes the object's finalizers.
fn released(mut object: Object) -> Object {
    object.meta_mut().finalizers.clear();
    if let Object::Namespace(namespace) = &mut object {
        namespace.spec.finalizers.clear();
    }
    object
}
