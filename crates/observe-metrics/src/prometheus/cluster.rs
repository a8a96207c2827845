//! The `kube_*` families of nodes, namespaces, the network and storage, and cert-manager's of certificates.

use skep_api::{
    BackupSchedule, Certificate, Condition, ConfigMap, Ingress, Namespace, NetworkPolicy, Node,
    NodeAddressType, PersistentVolume, PersistentVolumeClaim, ResourceQuota, Service,
};
use skep_state::State;

use super::{
    Exposition, Labels, Samples,
    objects::{kind, resources, typed_condition},
};

pub(super) fn write(out: &mut Exposition<'_>, state: &State) {
    nodes(out, state);
    namespaces(out, state);
    network(out, state);
    storage(out, state);
    copies(out, state);
    backups(out, state);
    certificates(out, state);
}

fn nodes(out: &mut Exposition<'_>, state: &State) {
    kind::<Node>(out, state, "kube_node")
        .samples("info", "Versions and addresses.", node_info)
        .value("spec_unschedulable", "1 if cordoned.", |node| {
            node.spec.unschedulable
        })
        .samples("status_capacity", "Capacity.", |node, out| {
            resources(out, "", &node.status.capacity);
        })
        .samples("status_allocatable", "Resources for pods.", |node, out| {
            resources(out, "", &node.status.allocatable);
        })
        .samples("status_condition", "Conditions.", |node, out| {
            for condition in &node.status.conditions {
                typed_condition(out, &format!("{:?}", condition.r#type), condition.status);
            }
        })
        .samples(
            "spec_additional_pod_cidr",
            "Address blocks beside podCIDR.",
            |node, out| {
                for block in &node.spec.additional_pod_cidrs {
                    out.put(&[("cidr", block)], 1);
                }
            },
        )
        .samples("spec_taint", "Taints.", |node, out| {
            for taint in &node.spec.taints {
                let effect = format!("{:?}", taint.effect);
                out.put(
                    &[("key", &taint.key), ("value", &taint.value), ("effect", &effect)],
                    1,
                );
            }
        });
}

fn node_info(node: &Node, out: &mut Samples<'_>) {
    let info = &node.status.node_info;
    let addresses = &node.status.addresses;
    let internal = addresses
        .iter()
        .find(|one| one.r#type == NodeAddressType::InternalIP);
    let labels = [
        ("internal_ip", internal.map_or("", |one| &one.address)),
        ("pod_cidr", &node.spec.pod_cidr),
        ("kernel_version", &info.kernel_version),
        ("os_image", &info.os_image),
        ("container_runtime_version", &info.container_runtime_version),
        ("kubelet_version", &info.kubelet_version),
    ];
    out.put(&labels, 1);
}

fn namespaces(out: &mut Exposition<'_>, state: &State) {
    kind::<Namespace>(out, state, "kube_namespace").samples("status_phase", "The phase.", |one, out| {
        out.one_of(
            "phase",
            &["Active", "Terminating"],
            &format!("{:?}", one.status.phase),
        );
    });
    kind::<ConfigMap>(out, state, "kube_configmap").value("info", "Always 1.", |_| 1);
    kind::<ResourceQuota>(out, state, "kube_resourcequota").samples("", "Limits and use.", |quota, out| {
        for (r#type, amounts) in [("hard", &quota.status.hard), ("used", &quota.status.used)] {
            for (resource, amount) in amounts {
                out.put(&[("resource", resource), ("type", r#type)], amount);
            }
        }
    });
}

fn network(out: &mut Exposition<'_>, state: &State) {
    kind::<Service>(out, state, "kube_service")
        .samples("info", "The address.", |service, out| {
            out.put(&[("cluster_ip", &service.spec.cluster_ip)], 1);
        })
        .samples("spec_type", "The type.", |service, out| {
            out.put(&[("type", &format!("{:?}", service.spec.r#type))], 1);
        });
    kind::<Ingress>(out, state, "kube_ingress").samples("info", "The class.", |ingress, out| {
        out.put(&[("ingressclass", ingress.class().unwrap_or("_default"))], 1);
    });
    kind::<NetworkPolicy>(out, state, "kube_networkpolicy")
        .value("spec_ingress_rules", "Ingress rules.", |policy| {
            policy.spec.ingress.len()
        })
        .value("spec_egress_rules", "Egress rules.", |policy| {
            policy.spec.egress.len()
        });
}

fn storage(out: &mut Exposition<'_>, state: &State) {
    kind::<PersistentVolume>(out, state, "kube_persistentvolume")
        .value("capacity_bytes", "The size.", |volume| volume.size().units())
        .samples("info", "The class.", |volume, out| {
            out.put(&[("storageclass", &volume.spec.storage_class_name)], 1);
        })
        .samples("status_phase", "The phase.", |volume, out| {
            let phase = format!("{:?}", volume.status.phase);
            out.one_of("phase", &["Available", "Bound", "Released"], &phase);
        });
    kind::<PersistentVolumeClaim>(out, state, "kube_persistentvolumeclaim")
        .value(
            "resource_requests_storage_bytes",
            "The requested size.",
            |claim| claim.spec.size().units(),
        )
        .samples("info", "Class and volume.", |claim, out| {
            out.put(
                &[
                    ("storageclass", claim.spec.class()),
                    ("volumename", &claim.spec.volume_name),
                ],
                1,
            );
        })
        .samples("status_phase", "The phase.", |claim, out| {
            let phase = format!("{:?}", claim.status.phase);
            out.one_of("phase", &["Pending", "Bound", "Lost"], &phase);
        });
}

fn copies(out: &mut Exposition<'_>, state: &State) {
    let volumes = state.list::<PersistentVolume>(None);
    let records = volumes.filter_map(|volume| Some((&volume.metadata.name, volume.replication()?)));
    let copies = records.flat_map(|(name, record)| {
        record.active().map(move |copy| {
            let labels = Labels::new(&[("persistentvolume", name), ("node", &copy.node)]);
            (labels, (copy.is_current(), copy.node == record.primary))
        })
    });
    out.group("skep_volume_copy", copies)
        .value("current", "1 if it has every acknowledged write.", |copy| copy.0)
        .value("primary", "1 if its node may write.", |copy| copy.1);
}

fn backups(out: &mut Exposition<'_>, state: &State) {
    let schedules = state.list::<BackupSchedule>(None);
    let statuses = schedules.map(|one| (Labels::new(&[("schedule", &one.metadata.name)]), &one.status));
    out.group("skep_backup", statuses)
        .value(
            "last_success_timestamp_seconds",
            "When the last good one began; 0 without one.",
            |status| {
                status
                    .last_success
                    .as_ref()
                    .map_or(0, |last| last.time.as_millis() / 1000)
            },
        )
        .value("failing", "1 if the last attempt has failed.", |status| {
            status
                .last_attempt
                .as_ref()
                .is_some_and(|last| !last.error.is_empty())
        });
}

fn certificates(out: &mut Exposition<'_>, state: &State) {
    let statuses = state
        .list::<Certificate>(None)
        .map(|Certificate { metadata, status, .. }| {
            (
                Labels::new(&[("namespace", &metadata.namespace), ("name", &metadata.name)]),
                status,
            )
        });
    out.group("certmanager_certificate", statuses)
        .value("expiration_timestamp_seconds", "End of validity.", |status| {
            status.not_after
        })
        .value("renewal_timestamp_seconds", "When renewal is due.", |status| {
            status.renewal_time
        })
        .samples("ready_status", "The Ready condition.", |status, out| {
            let ready = Condition::find(&status.conditions, "Ready").map(|ready| ready.status);
            out.one_of(
                "condition",
                &["True", "False", "Unknown"],
                &format!("{:?}", ready.unwrap_or_default()),
            );
        });
}
