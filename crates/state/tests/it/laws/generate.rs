//! Random histories of proposals.

use proptest::prelude::*;
use skep_api::{
    Condition, ConditionStatus, Kind, LabelSelector, LabelSelectorOperator, LabelSelectorRequirement, Object,
    ObjectKey, OwnerReference, PodPhase, well_known,
};
use skep_state::{Change, DeleteOptions, Entry, Precondition, Propagation, Sent, State, Verb};
use skep_test_kit::{at, config_map, deployment, namespace, node, pod, replica_set};

const KINDS: [Kind; 6] = [
    Kind::Namespace,
    Kind::Node,
    Kind::ConfigMap,
    Kind::Pod,
    Kind::Deployment,
    Kind::ReplicaSet,
];
pub(super) const NAMES: [&str; 3] = ["a", "b", "c"];

/// A generated proposal, relative to the state when it is made.
#[derive(Clone, Debug)]
pub(super) struct Proposal {
    kind: Kind,
    namespace: &'static str,
    name: &'static str,
    act: Act,
    /// Whether the precondition has the current revision, another one, or none.
    revision: Option<bool>,
    pub(super) remembered: bool,
    pub(super) sent: bool,
}

#[derive(Clone, Debug)]
enum Act {
    Create {
        owner: Option<&'static str>,
        finalizer: bool,
    },
    Label(u8),
    Spec(u8),
    Own(Option<&'static str>),
    Finalize(bool),
    Report(u8),
    Delete(DeleteOptions),
    Bind(&'static str),
}

fn acts() -> impl Strategy<Value = Act> {
    let name = prop::sample::select(&NAMES[..]);
    let propagation = prop::sample::select(vec![
        Propagation::Background,
        Propagation::Foreground,
        Propagation::Orphan,
    ]);
    let options =
        (prop::option::of(-1i64..60), propagation).prop_map(|(grace_seconds, propagation)| DeleteOptions {
            grace_seconds,
            propagation,
        });
    prop_oneof![
        4 => (prop::option::of(name.clone()), any::<bool>()).prop_map(|(owner, finalizer)| Act::Create { owner, finalizer }),
        1 => (0u8..3).prop_map(Act::Label),
        1 => (0u8..3).prop_map(Act::Spec),
        1 => prop::option::of(name.clone()).prop_map(Act::Own),
        2 => any::<bool>().prop_map(Act::Finalize),
        1 => (0u8..3).prop_map(Act::Report),
        2 => options.prop_map(Act::Delete),
        2 => name.prop_map(Act::Bind),
    ]
}

pub(super) fn proposals() -> impl Strategy<Value = Vec<Proposal>> {
    let proposal = (
        prop::sample::select(&KINDS[..]),
        prop::sample::select(&NAMES[..2]),
        prop::sample::select(&NAMES[..]),
        acts(),
        prop::option::of(prop::bool::weighted(0.8)),
        any::<(bool, bool)>(),
    )
        .prop_map(
            |(kind, namespace, name, act, revision, (remembered, sent))| Proposal {
                kind,
                namespace: if kind.namespaced() { namespace } else { "" },
                name,
                act,
                revision,
                remembered,
                sent,
            },
        );
    let space = |name| Proposal {
        kind: Kind::Namespace,
        namespace: "",
        name,
        act: Act::Create {
            owner: None,
            finalizer: false,
        },
        revision: None,
        remembered: false,
        sent: false,
    };
    prop::collection::vec(proposal, 1..100)
        .prop_map(move |proposals| [space("a"), space("b")].into_iter().chain(proposals).collect())
}

impl Proposal {
    fn key(&self) -> ObjectKey {
        ObjectKey::new(self.namespace, self.name)
    }

    pub(super) fn entry(&self, state: &State, step: usize) -> Entry {
        let request_id = if self.remembered {
            format!("r{step}")
        } else {
            String::new()
        };
        let now = at(step as u64);
        Entry {
            request_id,
            sent: self.sent.then(|| Sent {
                by: 1,
                number: step as u64,
                settled: (step as u64).saturating_sub(3),
            }),
            now,
            changes: self.change(state, step).into_iter().collect(),
        }
    }

    /// `None` if the object to be changed does not exist.
    pub(super) fn change(&self, state: &State, step: usize) -> Option<Change> {
        let present = state.object(self.kind, &self.key());
        let verb = match &self.act {
            Act::Create { owner, finalizer } => Verb::Create(Box::new(self.fresh(step, *owner, *finalizer))),
            Act::Delete(options) => Verb::Delete {
                kind: self.kind,
                key: self.key(),
                options: options.clone(),
            },
            Act::Bind(node) => Verb::Bind {
                pod: self.key(),
                node: (*node).to_owned(),
            },
            Act::Report(number) => Verb::UpdateStatus(Box::new(reported(present?, *number))),
            change => Verb::Update(Box::new(changed(present?, change))),
        };
        let revision = match (&self.act, self.revision) {
            (Act::Create { .. }, _) | (_, None) => None,
            (_, Some(true)) => present.map(|object| object.meta().revision()),
            (_, Some(false)) => Some(0),
        };
        Some(Change {
            only_if: Precondition { uid: None, revision },
            verb,
        })
    }

    fn fresh(&self, step: usize, owner: Option<&str>, finalizer: bool) -> Object {
        let mut object: Object = match self.kind {
            Kind::Namespace => namespace(self.name).into(),
            Kind::Node => node(self.name).into(),
            Kind::Pod => pod(self.name).into(),
            Kind::Deployment => deployment(self.name, 1).into(),
            Kind::ReplicaSet => replica_set(self.name, 1).into(),
            _ => config_map(self.name).into(),
        };
        let meta = object.meta_mut();
        self.namespace.clone_into(&mut meta.namespace);
        meta.uid = format!("uid-{step}");
        meta.finalizers.extend(finalizer.then(|| "x/one".to_owned()));
        meta.owner_references.extend(owner.map(owned_by));
        object
    }
}

fn owned_by(owner: &str) -> OwnerReference {
    OwnerReference {
        uid: format!("owner-{owner}"),
        name: owner.to_owned(),
        controller: Some(owner != "c"),
        ..OwnerReference::default()
    }
}

fn changed(object: &Object, act: &Act) -> Object {
    let mut object = object.clone();
    let meta = object.meta_mut();
    match act {
        Act::Label(number) => {
            meta.labels.insert("k".to_owned(), number.to_string());
            let marks = &mut meta.annotations;
            match number {
                2 => drop(marks.insert(well_known::REPLACED_UNTIL.to_owned(), String::new())),
                _ => drop(marks.remove(well_known::REPLACED_UNTIL)),
            }
        }
        Act::Own(owner) => meta.owner_references = owner.iter().map(|owner| owned_by(owner)).collect(),
        Act::Finalize(true) => meta.finalizers.push("x/two".to_owned()),
        Act::Finalize(false) => meta.finalizers.clear(),
        _ => {}
    }
    match (&mut object, act) {
        (Object::Namespace(space), Act::Finalize(false)) => space.spec.finalizers.clear(),
        (Object::ConfigMap(map), Act::Spec(number)) => {
            drop(map.data.insert("k".to_owned(), number.to_string()));
        }
        (Object::Deployment(web), Act::Spec(number)) => web.spec.replicas = i32::from(*number),
        (Object::ReplicaSet(set), Act::Spec(number)) => {
            set.spec.selector = selectors()[usize::from(*number)].clone();
        }
        (Object::Pod(pod), Act::Spec(number)) => pod.spec.node_name = NAMES[usize::from(*number)].to_owned(),
        _ => {}
    }
    object
}

fn reported(object: &Object, number: u8) -> Object {
    let mut object = object.clone();
    match &mut object {
        Object::Pod(pod) => {
            pod.status.message = number.to_string();
            pod.status.phase = [PodPhase::Pending, PodPhase::Running, PodPhase::Failed][usize::from(number)];
            let ready = if number == 1 {
                ConditionStatus::True
            } else {
                ConditionStatus::False
            };
            Condition::set(&mut pod.status.conditions, Condition::new("Ready", ready, "", ""));
        }
        Object::Deployment(web) => web.status.replicas = i32::from(number),
        Object::Node(node) => node.status.node_info.kernel_version = number.to_string(),
        _ => {}
    }
    object
}

/// Selectors for some of the labels in use.
pub(super) fn selectors() -> [LabelSelector; 4] {
    let selector_of = |labels: &[(&str, &str)], exists: &[&str]| LabelSelector {
        match_labels: labels
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect(),
        match_expressions: exists
            .iter()
            .map(|key| LabelSelectorRequirement {
                key: (*key).to_owned(),
                operator: LabelSelectorOperator::Exists,
                values: Vec::new(),
            })
            .collect(),
    };
    [
        selector_of(&[("k", "0")], &[]),
        selector_of(&[("k", "1")], &["k"]),
        selector_of(&[], &["k"]),
        selector_of(&[("k", "1"), ("x", "y")], &[]),
    ]
}
