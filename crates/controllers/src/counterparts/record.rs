//! Records on `kube-system` who does the work of each program, and whether the cluster is on a cloud.

use skep_admission::load_balancer::cloud::is_on_cloud;
use skep_api::{
    Counterpart, IngressClass, Kind, Namespace, Node, Object, ObjectKey, Pod,
    format::COUNTERPARTS_SINCE,
    marks::{AWAITS_PROGRAM, CLOUD, HANDED_OVER, SERVED_BY},
};
use skep_state::{Change, Handover, State, StateEvent};

use super::{
    decision::decide,
    installation::{KINDS, bears_name},
};
use crate::{Context, Controller, EventNote, Reconciled, SYSTEM_NAMESPACE, pods::versions};

const NAME: &str = "counterpart-controller";

/// Its only key is that of `kube-system`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CounterpartController;

impl Controller for CounterpartController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let is_program = || {
            let mut versions = event.before.iter().chain(&event.after);
            versions.any(|object| Counterpart::ALL.into_iter().any(|one| bears_name(object, one)))
        };
        let concerns = match event.kind {
            Kind::Pod => changes(event, |pod: &Pod| pod.status.phase) && is_program(),
            Kind::Node => changes(event, Node::has_cloud_manager),
            Kind::IngressClass
            | Kind::ClusterRole
            | Kind::ClusterRoleBinding
            | Kind::Role
            | Kind::RoleBinding => true,
            kind => Handover::concerns(event) || KINDS.contains(&kind) && is_program(),
        };
        if concerns { self.all(state) } else { Vec::new() }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        Vec::from_iter((state.format() >= COUNTERPARTS_SINCE).then(|| ObjectKey::cluster(SYSTEM_NAMESPACE)))
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let state = ctx.state;
        let mut result = Reconciled::default();
        let Some(system) = state.get::<Namespace>(key) else {
            return result;
        };
        let decided = Counterpart::ALL.map(|program| (program, decide(state, program)));
        let wanted = recorded(state, system, &decided);
        if wanted == *system {
            let awaits = !state.is_handed_over(Counterpart::IngressNginx);
            result
                .changes
                .extend(state.list(None).filter_map(|class| marked(class, awaits)));
            return result;
        }
        result.changes.push(Change::update(wanted));
        for (program, handover) in decided {
            let (name, work) = (program.name(), program.work());
            let (reason, message) = match (state.is_handed_over(program), handover) {
                (false, Handover::To(kind, key)) => (
                    "HandedOver",
                    format!("{name} runs as {kind} {key}, and serves {work} from now on"),
                ),
                (true, Handover::NotYet) => (
                    "TakenBack",
                    format!("{name} has been removed, so skep serves {work} again"),
                ),
                _ => continue,
            };
            result
                .events
                .push(EventNote::normal(system, NAME, reason, message));
        }
        result
    }
}

fn changes<K: skep_api::Resource, T: PartialEq>(event: &StateEvent, fact: fn(&K) -> T) -> bool {
    versions::<K>(event).is_some_and(|(before, after)| before.map(fact) != after.map(fact))
}

/// Only the first decision makes settings: they keep what an earlier release did.
fn recorded(state: &State, system: &Namespace, decided: &[(Counterpart, Handover)]) -> Namespace {
    let mut record = Vec::new();
    let mut settings = Vec::new();
    for (program, handover) in decided {
        let name = program.name();
        match handover {
            Handover::NotYet => {}
            Handover::To(kind, key) => record.push(format!("{name}={kind}/{key}")),
            Handover::Never => settings.push(format!("{name}={}", Handover::BUILT_IN)),
            Handover::Always => settings.push(format!("{name}={}", Handover::PROGRAM)),
        }
    }
    let mut wanted = system.clone();
    let annotations = &mut wanted.metadata.annotations;
    annotations.insert(HANDED_OVER.to_owned(), record.join(","));
    if !settings.is_empty() && state.handover_record().is_none() && !annotations.contains_key(SERVED_BY) {
        annotations.insert(SERVED_BY.to_owned(), settings.join(","));
    }
    if is_on_cloud(state) {
        annotations.insert(CLOUD.to_owned(), "true".to_owned());
    }
    wanted
}

/// Agents see the classes, and not the record.
fn marked(class: &IngressClass, awaits: bool) -> Option<Change> {
    let mut wanted = class.clone();
    let annotations = &mut wanted.metadata.annotations;
    if awaits && class.is_of_ingress_nginx() {
        annotations.insert(AWAITS_PROGRAM.to_owned(), "true".to_owned());
    } else {
        annotations.remove(AWAITS_PROGRAM);
    }
    (wanted != *class).then(|| Change::update(Object::from(wanted)))
}
