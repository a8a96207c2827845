//! A node joins: its object is made, or brought up to date.

use serde_json::Value;
use skep_admission::{older_agents, plugins::mutual_tls};
use skep_api::{
    FieldError, Kind, Node, NodeSpec, Object, ObjectKey, ObjectMeta, Reason, convert, names, node_label,
    tunnels::Tunnels,
    well_known::{CLOUD_PROVIDER, CLOUD_UNINITIALIZED},
};
use skep_pki::Certificate;
use skep_proto::Hello;
use skep_state::{Change, Refusal, State, Verb};
use skep_upgrade::SERVER_NAME_ANNOTATION;
use tonic::Status;

use super::{
    labels::{first_metadata, metadata_change},
    limits,
    node_status::{in_format, status_change},
    tunnels,
};
use crate::{clock::now, failure::Failure, join, membership::Membership, stamp::stamp};

/// How often a registration that loses a race is tried again.
const ATTEMPTS: usize = 5;

/// Labels under the names that they had before; kubelets set both, and manifests select by either.
const FORMER_LABELS: [(&str, &str); 2] = [
    ("beta.kubernetes.io/os", node_label::OS),
    ("beta.kubernetes.io/arch", node_label::ARCH),
];

/// The node as its agent reports it.
pub(super) fn reported_node(hello: &Hello) -> Result<Node, Failure> {
    let key = ObjectKey::cluster(&hello.node_name);
    let invalid = |field: &str, message: String| Failure::Invalid {
        kind: Some(Kind::Node),
        key: key.clone(),
        causes: vec![FieldError::new(field, Reason::Invalid, message)],
    };
    if let Some(problem) = names::dns_subdomain(&hello.node_name) {
        return Err(invalid("metadata.name", problem));
    }
    let document = convert::value_from_struct(hello.node.clone().unwrap_or_default());
    limits::document(&document).map_err(|message| invalid("", message))?;
    let mut node = node_in(document).map_err(|message| invalid("", message))?;
    let report = node.metadata.annotations.remove(Tunnels::ANNOTATION);
    // Only the cluster may set these.
    node.metadata
        .annotations
        .retain(|key, _| !node_label::is_ours(key));
    tunnels::take_report(report.as_ref(), &mut node);
    node.metadata
        .annotations
        .extend(older_agents::annotation(hello.format));
    node.metadata
        .annotations
        .extend(mutual_tls::pod_network_annotation(hello.format, hello.network));
    if names::dns_subdomain(&hello.server_name).is_none() {
        let annotations = &mut node.metadata.annotations;
        annotations.insert(SERVER_NAME_ANNOTATION.to_owned(), hello.server_name.clone());
    }
    if node
        .spec
        .taints
        .iter()
        .any(|taint| taint.key == CLOUD_UNINITIALIZED)
    {
        let annotations = &mut node.metadata.annotations;
        annotations.insert(CLOUD_PROVIDER.to_owned(), "external".to_owned());
    }
    if node.metadata.name != hello.node_name {
        return Err(invalid(
            "metadata.name",
            format!("is not `{}`, the node of the session", hello.node_name),
        ));
    }
    let causes = causes(&node);
    if causes.is_empty() {
        let labels = &mut node.metadata.labels;
        for (former, present) in FORMER_LABELS {
            if let Some(value) = labels.get(present).cloned() {
                labels.insert(former.to_owned(), value);
            }
        }
        return Ok(node);
    }
    Err(Failure::Invalid {
        kind: Some(Kind::Node),
        key,
        causes,
    })
}

/// The errors for values that an agent must not set on its own node.
fn causes(node: &Node) -> Vec<FieldError> {
    let labels = node.metadata.labels.iter().filter_map(|(key, value)| {
        let problem = node_label::problem(key, value)?;
        let field = format!("metadata.labels[{key}]");
        Some(FieldError::new(&field, Reason::Invalid, problem))
    });
    let taints = node.spec.taints.iter().enumerate().filter_map(|(index, taint)| {
        let problem = names::qualified_name(&taint.key).or_else(|| names::label_value(&taint.value))?;
        let field = format!("spec.taints[{index}]");
        Some(FieldError::new(&field, Reason::Invalid, problem))
    });
    labels.chain(taints).collect()
}

/// The node in a message of an agent.
pub(super) fn node_in(document: Value) -> Result<Node, String> {
    match Object::from_value(document) {
        Ok(Object::Node(node)) => Ok(*node),
        Ok(other) => Err(format!("is a {}, not a Node", other.kind())),
        Err(error) => Err(error.to_string()),
    }
}

/// Makes the node's object, or brings it up to date, for a machine that shows this certificate.
///
/// # Errors
/// Where the node is another machine, or the state cannot be read or written.
pub(super) async fn register(
    membership: &Membership,
    reported: &Node,
    certificate: Option<&Certificate>,
) -> Result<(), Status> {
    let mut last = None;
    for _ in 0..ATTEMPTS {
        let state = membership.replica.read(false).await?;
        let mut reported = reported.clone();
        if let Some(certificate) = certificate {
            // Two machines of one name may come at the same time.
            join::check_own(&state, &reported.metadata.name, certificate)?;
            let shown = join::shown_by_node(membership, &state, &reported.metadata.name, certificate);
            let shown = shown.map(|shown| (join::CERTIFICATE_ANNOTATION.to_owned(), shown));
            reported.metadata.annotations.extend(shown);
        }
        let changes = changes(&state, &reported);
        if changes.is_empty() {
            return Ok(());
        }
        let outcomes = membership.replica.propose("", changes).await?;
        match outcomes.into_iter().find_map(Result::err) {
            None => return Ok(()),
            Some(
                refusal @ (Refusal::Conflict { .. }
                | Refusal::AlreadyExists { .. }
                | Refusal::NotFound { .. }),
            ) => {
                last = Some(refusal);
            }
            Some(refusal) => return Err(Failure::from(refusal).into()),
        }
    }
    let failure = last.map_or_else(
        || Failure::Unavailable("the node keeps changing: try again".to_owned()),
        Failure::from,
    );
    Err(failure.into())
}

fn changes(state: &State, reported: &Node) -> Vec<Change> {
    let stored = state.get::<Node>(&reported.metadata.key());
    let reported = &Node {
        status: super::addresses::in_use(state, &reported.status),
        ..tunnels::with(reported, tunnels::annotation(stored, reported))
    };
    let Some(stored) = stored else {
        return vec![Change::create(new_node(state, reported))];
    };
    let mut changed = metadata_change(state, stored, reported);
    for key in [
        older_agents::ANNOTATION,
        mutual_tls::POD_NETWORK_ANNOTATION,
        SERVER_NAME_ANNOTATION,
        CLOUD_PROVIDER,
        Tunnels::ANNOTATION,
    ] {
        let has_it = |node: &Node| node.metadata.annotations.contains_key(key);
        if has_it(stored) && !has_it(reported) {
            let node = changed.get_or_insert_with(|| stored.clone());
            node.metadata.annotations.remove(key);
        }
    }
    if reported.has_cloud_manager() && !stored.has_cloud_manager() {
        await_cloud_manager(changed.get_or_insert_with(|| stored.clone()), reported);
    }
    let provider_id = &reported.status.node_info.provider_id;
    if stored.spec.provider_id.is_empty() && !provider_id.is_empty() {
        let node = changed.get_or_insert_with(|| stored.clone());
        node.spec.provider_id.clone_from(provider_id);
    }
    let status = status_change(stored, &reported.status, state.format(), now());
    let with_status = status.map(|status| Node {
        status,
        ..stored.clone()
    });
    Vec::from_iter(match (changed.map(Change::update), with_status) {
        // In one transaction, the precondition of the update holds for the status too.
        (Some(update), Some(node)) => Some(Change::new(Verb::All(vec![update, Change::update_status(node)]))),
        (update, node) => update.or(node.map(skep_controllers::status_change)),
    })
}

/// Cordons and ranges of pod addresses are not the agent's to set.
fn new_node(state: &State, reported: &Node) -> Node {
    let (labels, annotations) = first_metadata(state, reported);
    let mut node = Node {
        metadata: ObjectMeta {
            name: reported.metadata.name.clone(),
            labels,
            annotations,
            ..ObjectMeta::default()
        },
        spec: NodeSpec {
            taints: reported.spec.taints.clone(),
            ..NodeSpec::default()
        },
        status: in_format(&reported.status, state.format()),
    };
    if reported.has_cloud_manager() {
        await_cloud_manager(&mut node, reported);
    }
    node.spec
        .provider_id
        .clone_from(&reported.status.node_info.provider_id);
    stamp(&mut node.metadata, now());
    node
}

/// A manager initializes the nodes with its taint, and looks their machines up by `spec.providerID`, or else by name.
fn await_cloud_manager(node: &mut Node, reported: &Node) {
    let spec = &mut node.spec;
    // Another id than the agent's is from a manager, which has initialized the node already.
    if spec.provider_id.is_empty() || spec.provider_id == reported.status.node_info.provider_id {
        let wanted = reported
            .spec
            .taints
            .iter()
            .find(|taint| taint.key == CLOUD_UNINITIALIZED);
        spec.taints.retain(|taint| taint.key != CLOUD_UNINITIALIZED);
        spec.taints.extend(wanted.cloned());
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::node;

    use super::*;

    fn hello(node: Node) -> Hello {
        Hello {
            node_name: node.metadata.name.clone(),
            node: Some(convert::to_struct(&node.into())),
            format: skep_api::format::NEWEST,
            ..Hello::default()
        }
    }

    #[test]
    fn an_agent_cannot_give_itself_labels_that_are_the_clusters_to_give() {
        let honest = node("a")
            .label("skep.io/pool", "gpu")
            .label("disk", "fast")
            .build();
        assert!(reported_node(&hello(honest)).is_ok());
        let greedy = node("a")
            .label("node-restriction.kubernetes.io/secrets", "all")
            .build();
        let Err(Failure::Invalid { causes, .. }) = reported_node(&hello(greedy)) else {
            panic!("it is let in");
        };
        let text = format!("{causes:?}");
        assert!(
            text.contains("metadata.labels[node-restriction.kubernetes.io/secrets]"),
            "{text}"
        );
    }
    #[test]
    fn a_node_has_the_labels_that_older_manifests_select_by() {
        let linux = node("a").label(node_label::OS, "linux").build();
        let Ok(accepted) = reported_node(&hello(linux)) else {
            panic!("it is refused");
        };
        assert_eq!(accepted.metadata.labels["beta.kubernetes.io/os"], "linux");
        assert!(!accepted.metadata.labels.contains_key("beta.kubernetes.io/arch"));
    }
}
