//! Agents of an earlier release ignore fields that they do not know. They must not start pods that depend on such fields.

use skep_api::{
    IoLimits, Kind, Node, NotationTrust, Object, ObjectKey, PersistentVolumeClaim, Pod, PodSpec, Quantity,
    Struct, convert, custom::CLUSTER_POLICIES_SINCE, format,
};
use skep_net_plan::policy::ClusterPolicy;
use skep_state::State;

use crate::{
    image_policies,
    plugins::{attachments, claim::class_of, mutual_tls},
};

/// Node annotation: the newest format of its agent; absent if that is the server's.
pub const ANNOTATION: &str = skep_api::well_known::AGENT_FORMAT;

/// The last format whose agents do not state theirs, and have no cgroups for pods.
const UNSTATED: u32 = 3;

/// The annotation for the node of an agent, if it is older than the server.
pub fn annotation(agent_format: u32) -> Option<(String, String)> {
    let format = agent_format.max(UNSTATED);
    (format < format::NEWEST).then(|| (ANNOTATION.to_owned(), format.to_string()))
}

/// The format of a node's agent, if it is older than the server.
pub fn older_format(state: &State, node: &str) -> Option<u32> {
    state.get::<Node>(&ObjectKey::cluster(node))?.older_agent_format()
}

/// False if the node's agent is older than the kind.
pub fn knows(state: &State, node: &str, kind: Kind) -> bool {
    older_format(state, node).is_none_or(|format| format >= kind.since())
}

/// The document to assign. If the agent is too old for a pod, the spec is replaced by an explanation: agents leave a pod
/// alone that they cannot decode, and quote the offending text in an event.
pub fn document(object: &Object, obstacle: Option<String>) -> Struct {
    let Some(obstacle) = obstacle else {
        return convert::to_struct(object);
    };
    let mut document = object.to_value();
    document["spec"] = obstacle.into();
    convert::struct_from_value(document).unwrap_or_default()
}

/// The reason why the pod's agent must not start it.
pub fn obstacle(state: &State, pod: &Pod) -> Option<String> {
    unsupported_field(state, pod)
        .map(|field| format!("{field} needs a newer agent: upgrade skep on this node"))
        .or_else(|| mutual_tls::obstacle(state, pod))
        .or_else(|| attachments::obstacle(state, pod))
}

/// The first field of a pod that its agent would ignore. Any agent can remove a pod.
pub fn unsupported_field(state: &State, pod: &Pod) -> Option<String> {
    let format = older_format(state, &pod.spec.node_name).filter(|_| !pod.metadata.is_deleting())?;
    if format == UNSTATED && needs_cgroup(&pod.spec) {
        return Some("spec.resources.limits".to_owned());
    }
    if let Some(policy) =
        image_policies::enforced_on(state, pod).filter(|_| format < Kind::ImagePolicy.since())
    {
        return Some(format!("ImagePolicy {}", policy.metadata.name));
    }
    if format < CLUSTER_POLICIES_SINCE
        && !pod.spec.host_network
        && let Some(policy) = state.objects(ClusterPolicy::kind(), None).next()
    {
        return Some(format!("ClusterNetworkPolicy {}", policy.meta().name));
    }
    if format < NotationTrust::SINCE
        && let Some(policy) = image_policies::requiring_notation(state, pod)
    {
        return Some(format!(
            "spec.signatures.notation of ImagePolicy {}",
            policy.metadata.name
        ));
    }
    if format < IoLimits::SINCE && has_io_limits(state, pod) {
        return Some("a volume with the parameter iops or throughput".to_owned());
    }
    let mut pod = pod.clone();
    // Servers evaluate them.
    pod.spec.readiness_gates.clear();
    // Every pod has an account. Only one that names its own and mounts the token is taken to depend on it.
    if pod.spec.account_name() == "default" || !pod.spec.mounts_api_token() {
        pod.spec.service_account_name.clear();
        pod.spec.service_account.clear();
        pod.spec.automount_service_account_token = None;
        pod.spec
            .volumes
            .retain(|volume| !volume.name.starts_with("kube-api-access-"));
    }
    pod.status = Default::default();
    pod.metadata.managed_fields = Default::default();
    format::requested_beyond(&pod.into(), format).map(|newer| newer.field)
}

/// The class stands for a volume that is yet to be provisioned.
fn has_io_limits(state: &State, pod: &Pod) -> bool {
    let limits = |claim: &PersistentVolumeClaim| match state.volume_of(claim) {
        Some(volume) => volume
            .driver()
            .and_then(|(driver, source)| IoLimits::of(driver, &source.volume_attributes)),
        None => class_of(state, claim).and_then(|class| IoLimits::of(class.driver()?, &class.parameters)),
    };
    let mut claims = pod
        .spec
        .volumes
        .iter()
        .filter_map(|volume| state.get::<PersistentVolumeClaim>(&pod.claim_of(volume)?));
    claims.any(|claim| limits(claim).is_some())
}

/// True if the containers' own limits do not keep them within the pod's.
fn needs_cgroup(spec: &PodSpec) -> bool {
    spec.resources.limits.iter().any(|(name, limit)| {
        let own = spec
            .containers
            .iter()
            .map(|one| one.resources.limits.get(name).unwrap_or(limit));
        own.fold(Quantity::default(), |sum, own| sum + *own) > *limit
    })
}
