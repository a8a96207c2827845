//! The families and label conventions that all `kube_*` kinds share.

use skep_api::{Condition, ConditionStatus, Kind, ObjectMeta, Resource, ResourceList};
use skep_state::State;

use super::{Exposition, Group, Labels, Samples, text::sanitize};

const STATUSES: [(&str, ConditionStatus); 3] = [
    ("true", ConditionStatus::True),
    ("false", ConditionStatus::False),
    ("unknown", ConditionStatus::Unknown),
];

/// Starts the families of a kind with `created` and `labels`.
pub(super) fn kind<'a, 'w, 's, K: Resource>(
    out: &'a mut Exposition<'w>,
    state: &'s State,
    prefix: &'static str,
) -> Group<'a, 'w, &'s K> {
    let mut group = out.group(
        prefix,
        state
            .list::<K>(None)
            .map(|object| (identity(K::KIND, object.meta()), object)),
    );
    group
        .value("created", "Creation time.", |object| {
            object.meta().creation_timestamp
        })
        .samples("labels", "Well-known labels.", |object, out| {
            labels(out, object.meta());
        });
    group
}

pub(super) fn identity(kind: Kind, meta: &ObjectMeta) -> Labels {
    let labels = Labels::new(&[("namespace", &meta.namespace)]);
    match kind {
        Kind::Pod => labels.and(&[("pod", &meta.name), ("uid", &meta.uid)]),
        // `job` is a label of Prometheus itself.
        Kind::Job => labels.and(&[("job_name", &meta.name)]),
        _ => labels.and(&[(kind.singular(), &meta.name)]),
    }
}

/// A fixed selection, which bounds the number of series.
fn labels(out: &mut Samples<'_>, meta: &ObjectMeta) {
    const LABELS: [(&str, &str); 7] = [
        ("label_app", "app"),
        ("label_app_kubernetes_io_name", "app.kubernetes.io/name"),
        ("label_app_kubernetes_io_instance", "app.kubernetes.io/instance"),
        ("label_skep_io_pool", skep_api::marks::POOL),
        ("label_skep_io_tier", skep_api::marks::TIER),
        ("label_topology_kubernetes_io_zone", "topology.kubernetes.io/zone"),
        (
            "label_node_kubernetes_io_instance_type",
            "node.kubernetes.io/instance-type",
        ),
    ];
    out.put(
        &LABELS.map(|(name, key)| (name, meta.labels.get(key).map_or("", String::as_str))),
        1,
    );
}

pub(super) fn owner(object: &impl Resource, out: &mut Samples<'_>) {
    let meta = object.meta();
    let Some(owner) = meta.controller().or(meta.owner_references.first()) else {
        return out.put(&[], 1);
    };
    let is_controller = owner.is_controller().to_string();
    out.put(
        &[
            ("owner_kind", &owner.kind),
            ("owner_name", &owner.name),
            ("owner_is_controller", &is_controller),
        ],
        1,
    );
}

/// A condition in a family for all types: the labels are `condition` and `status`.
pub(super) fn typed_condition(out: &mut Samples<'_>, r#type: &str, current: ConditionStatus) {
    for (name, status) in STATUSES {
        out.put(&[("condition", r#type), ("status", name)], status == current);
    }
}

pub(super) fn conditions(out: &mut Samples<'_>, conditions: &[Condition]) {
    for condition in conditions {
        typed_condition(out, &condition.r#type, condition.status);
    }
}

/// A condition with a family of its own: the label `condition` holds the status.
pub(super) fn condition(out: &mut Samples<'_>, conditions: &[Condition], r#type: &str) {
    let Some(found) = Condition::find(conditions, r#type) else {
        return;
    };
    for (name, status) in STATUSES {
        out.put(&[("condition", name)], status == found.status);
    }
}

/// `node` is empty if the item has that label already.
pub(super) fn resources(out: &mut Samples<'_>, node: &str, amounts: &ResourceList) {
    for (name, amount) in amounts {
        let unit = match name.as_str() {
            "cpu" => "core",
            "memory" | "ephemeral-storage" => "byte",
            other if other.starts_with("hugepages-") => "byte",
            _ => "integer",
        };
        out.put(
            &[("node", node), ("resource", &sanitize(name)), ("unit", unit)],
            amount,
        );
    }
}
