//! Finds the programs that have work and do not run, and the objects that nobody serves.

use skep_admission::plugins::{add_ons::cannot_work, ingress::serves};
use skep_api::{
    Counterpart, CustomObject, DaemonSet, Ingress, IngressClass, Kind, Node, Object, ObjectKey, Service,
    ServiceType, custom::Definition, marks::SERVED_BY,
};
use skep_net_gateway::{GatewayKind, check_class};
use skep_state::{Handover, State};

use super::installation::Installation;
use crate::load_balancer::{is_left_by_metallb, other_controller};

/// The definitions of a program whose objects its counterpart does not serve.
const ONLY_FOR_PROGRAM: [(Counterpart, &str); 4] = [
    (Counterpart::CertManager, "certificaterequests.cert-manager.io"),
    (
        Counterpart::ExternalSecrets,
        "clusterexternalsecrets.external-secrets.io",
    ),
    (
        Counterpart::ExternalSecrets,
        "clusterpushsecrets.external-secrets.io",
    ),
    (Counterpart::ExternalSecrets, "pushsecrets.external-secrets.io"),
];

/// A program that skep leaves work to, and that is not seen to do it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absent {
    /// The program.
    pub program: Counterpart,
    /// The cause.
    pub problem: String,
    /// The next step.
    pub remedy: String,
}

/// The programs that have taken over, and have no ready pod.
pub fn absent_programs(state: &State) -> impl Iterator<Item = Absent> {
    Counterpart::ALL.into_iter().filter_map(|program| {
        let name = program.name();
        let (why, remedy) = match state.handover(program) {
            Handover::To(kind, key) if !Installation::named(state, kind, &key)?.is_ready() => (
                format!("{kind} {key} has no ready pod"),
                format!("repair it, or uninstall {name}: skep then takes over"),
            ),
            Handover::Always if !Installation::all(state, program).any(Installation::is_ready) => (
                "skep finds no ready pod of it".to_owned(),
                format!(
                    "install it, or remove {name} from the annotation {SERVED_BY} of namespace kube-system"
                ),
            ),
            _ => return None,
        };
        let problem = format!("{name} is to serve {}, but {why}", program.work());
        Some(Absent {
            program,
            problem,
            remedy,
        })
    })
}

/// The objects that neither skep nor a program serves, and the add-ons that cannot work, each with its problem.
pub(crate) fn unserved(state: &State) -> Vec<(Kind, ObjectKey, String)> {
    let kinds = [
        Kind::Ingress,
        Kind::Service,
        Kind::DaemonSet,
        GatewayKind::Gateway.kind(),
    ];
    let of_programs = ONLY_FOR_PROGRAM
        .iter()
        .filter(|(program, _)| !state.is_handed_over(*program));
    let of_programs = of_programs.filter_map(|(_, name)| state.catalog().defined_by(name));
    let objects = kinds
        .into_iter()
        .chain(of_programs)
        .flat_map(|kind| state.objects(kind, None));
    objects
        .filter(|object| !object.meta().is_deleting())
        .filter_map(|object| Some((object.kind(), object.key(), problem(state, object)?)))
        .chain(confined_programs(state))
        .collect()
}

/// The programs that run beside their counterparts, because they have rights in one namespace alone.
fn confined_programs(state: &State) -> impl Iterator<Item = (Kind, ObjectKey, String)> {
    let programs = Counterpart::ALL.into_iter();
    let undecided = programs.filter(|program| state.handover(*program) == Handover::NotYet);
    undecided.flat_map(move |program| {
        let confined = Installation::all(state, program).filter(move |one| !one.serves_cluster(program) && one.has_started());
        confined.map(move |one| {
            let problem = format!(
                "it has rights in its namespace alone, so skep still serves {} there too: uninstall it, or add {}=program to the annotation {SERVED_BY} of namespace kube-system, which stops skep in all namespaces",
                program.work(),
                program.name()
            );
            (one.workload.kind(), one.workload.key(), problem)
        })
    })
}

fn problem(state: &State, object: &Object) -> Option<String> {
    match object {
        Object::Ingress(ingress) => of_ingress(state, ingress),
        Object::Service(service) => of_service(state, service),
        Object::Custom(gateway) if gateway.kind == GatewayKind::Gateway.kind() => of_gateway(state, gateway),
        Object::Custom(custom) => of_program(state, custom),
        Object::DaemonSet(set) => cannot_work(object).or_else(|| of_gpu_plugin(state, set)),
        _ => None,
    }
}

fn of_ingress(state: &State, ingress: &Ingress) -> Option<String> {
    let class = ingress.class()?;
    let is_taken = serves(state, ingress)
        || !ingress.status.load_balancer.ingress.is_empty()
        || state.get::<IngressClass>(&ObjectKey::cluster(class)).is_some();
    (!is_taken).then(|| format!("nobody serves it, as there is no IngressClass {class}: install its controller, or name the class skep"))
}

fn of_service(state: &State, service: &Service) -> Option<String> {
    if is_left_by_metallb(state, service) {
        return Some("no node announces its address, which MetalLB has given from a pool that is gone: apply that IPAddressPool again, or clear status.loadBalancer".to_owned());
    }
    if service.spec.r#type != ServiceType::LoadBalancer || !service.status.load_balancer.ingress.is_empty() {
        return None;
    }
    let why = match &service.spec.load_balancer_class {
        Some(class) if !service.has_own_balancer() => {
            format!("it waits for the balancer of the class {class}")
        }
        _ => other_controller(state, service)?.to_owned(),
    };
    Some(format!("it has no address: {why}"))
}

fn of_gateway(state: &State, gateway: &CustomObject) -> Option<String> {
    let name = gateway.text("spec.gatewayClassName");
    let why = match GatewayKind::GatewayClass
        .named(ObjectKey::cluster(&name))
        .get(state)
    {
        None => format!("there is no GatewayClass {name}"),
        Some(class) if check_class(class).is_none() && !has_verdict(class) => {
            format!("no controller has accepted the GatewayClass {name}")
        }
        Some(_) => return None,
    };
    let is_bundled = state
        .catalog()
        .definition(gateway.kind)
        .is_some_and(Definition::is_bundled);
    let definitions = if is_bundled {
        " and the definitions of the Gateway API, which it may look for"
    } else {
        ""
    };
    Some(format!(
        "nobody serves it, as {why}: install its controller{definitions}, or name the class skep"
    ))
}

/// skep offers the GPUs meanwhile, which would hide that NVIDIA's plug-in waits for a label.
fn of_gpu_plugin(state: &State, set: &DaemonSet) -> Option<String> {
    const PRESENT: &str = "nvidia.com/gpu.present";
    let affinity = set.spec.template.spec.affinity.as_ref()?.node_affinity.as_ref()?;
    let terms = &affinity
        .required_during_scheduling_ignored_during_execution
        .as_ref()?
        .node_selector_terms;
    let mut keys = terms.iter().flat_map(|term| &term.match_expressions);
    // The chart's other DaemonSet has a further selector, for a feature that is rarely on.
    let waits = set.status.desired_number_scheduled == 0
        && !set
            .spec
            .template
            .spec
            .node_selector
            .contains_key("nvidia.com/mps.capable");
    let has_gpus = |node: &&Node| {
        node.status.capacity.contains_key("nvidia.com/gpu") && !node.metadata.labels.contains_key(PRESENT)
    };
    let node =
        (waits && keys.any(|one| one.key == PRESENT)).then(|| state.list::<Node>(None).find(has_gpus))??;
    Some(format!(
        "it runs on no node, and skep offers the GPUs itself: drain their pods, then run `skep label node {} {PRESENT}=true`",
        node.metadata.name
    ))
}

/// A request that cert-manager has answered is finished.
fn of_program(state: &State, object: &CustomObject) -> Option<String> {
    let program = Counterpart::of_kind(object.kind)?;
    if program == Counterpart::CertManager && has_verdict(object) {
        return None;
    }
    let name = program.name();
    Some(match state.handover(program) {
        Handover::Never => format!(
            "only {name} serves it, which is on standby: see the annotation {SERVED_BY} of namespace kube-system"
        ),
        _ => format!("only {name} serves it, which does not run: install it, or delete the object"),
    })
}

fn has_verdict(object: &CustomObject) -> bool {
    let conditions = object.field("status.conditions").and_then(|list| list.as_array());
    conditions
        .into_iter()
        .flatten()
        .any(|one| one["status"] != "Unknown")
}
