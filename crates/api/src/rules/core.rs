//! The rules of the kinds of the core group.

use crate::{
    ConfigMap, Endpoints, Event, LimitRange, Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod,
    PodTemplate, ReplicationController, ResourceQuota, Secret, Service, ServiceAccount, default,
    errors::Errors,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

impl Rules for ConfigMap {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::config::join_lines(&mut self.binary_data);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::config::config_map(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::update::config_map(old, self, root, errors);
    }
}

impl Rules for Endpoints {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::service::endpoints(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::endpoints::endpoints(self, root, errors);
    }
}

impl Rules for Event {
    const SELECTABLE: &'static [Selectable<Self>] = &[
        ("involvedObject.kind", |event| {
            event.involved_object.kind.as_str().into()
        }),
        ("involvedObject.namespace", |event| {
            event.involved_object.namespace.as_str().into()
        }),
        ("involvedObject.name", |event| {
            event.involved_object.name.as_str().into()
        }),
        ("involvedObject.uid", |event| {
            event.involved_object.uid.as_str().into()
        }),
        ("involvedObject.apiVersion", |event| {
            event.involved_object.api_version.as_str().into()
        }),
        ("involvedObject.resourceVersion", |event| {
            event.involved_object.resource_version.as_str().into()
        }),
        ("involvedObject.fieldPath", |event| {
            event.involved_object.field_path.as_str().into()
        }),
        ("reason", |event| event.reason.as_str().into()),
        ("reportingComponent", |event| {
            event.reporting_component.as_str().into()
        }),
        ("source", |event| event.reporter().into()),
        ("type", |event| event.r#type.as_str().into()),
    ];

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::event::check(self, root, errors);
    }
}

impl Rules for LimitRange {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        for (index, item) in self.spec.limits.iter_mut().enumerate() {
            default::limits::item(item);
            default::limits::warn(
                item,
                &Path::ROOT.field("spec").field("limits").index(index),
                warnings,
            );
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::quota::limit_range(self, &root.field("spec"), errors);
    }
}

impl Rules for Namespace {
    const SELECTABLE: &'static [Selectable<Self>] = &[("status.phase", |namespace| {
        format!("{:?}", namespace.status.phase).into()
    })];

    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        if self.spec.finalizers.is_empty() && !self.metadata.is_deleting() {
            self.spec.finalizers.push(default::NAMESPACE_FINALIZER.to_owned());
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::namespace::check(self, root, errors);
    }
}

impl Rules for Node {
    const SELECTABLE: &'static [Selectable<Self>] = &[("spec.unschedulable", |node| {
        node.spec.unschedulable.to_string().into()
    })];

    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        let spec = &mut self.spec;
        match spec.pod_cidrs.first() {
            Some(first) if spec.pod_cidr.is_empty() => spec.pod_cidr.clone_from(first),
            None if !spec.pod_cidr.is_empty() => spec.pod_cidrs.push(spec.pod_cidr.clone()),
            _ => {}
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::node::check(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::update::node(old, self, &root.field("spec"), errors);
    }
}

impl Rules for PersistentVolume {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        self.spec.foreign.apply_defaults();
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::storage::volume(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::storage::update_volume(&old.spec, &self.spec, &root.field("spec"), errors);
    }
}

impl Rules for PersistentVolumeClaim {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::storage::claim(&self.metadata, &mut self.spec, &Path::ROOT, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::claim::spec(&self.spec, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::claim::update(old, self, &root.field("spec"), errors);
    }
}

impl Rules for Pod {
    const SELECTABLE: &'static [Selectable<Self>] = &[
        ("spec.hostNetwork", |pod| pod.spec.host_network.to_string().into()),
        ("spec.host", |pod| pod.spec.node_name.as_str().into()),
        ("spec.nodeName", |pod| pod.spec.node_name.as_str().into()),
        ("spec.restartPolicy", |pod| {
            format!("{:?}", pod.spec.restart_policy).into()
        }),
        ("spec.schedulerName", |pod| {
            pod.spec.scheduler_name.as_str().into()
        }),
        ("spec.serviceAccountName", |pod| {
            pod.spec.service_account_name.as_str().into()
        }),
        ("status.nominatedNodeName", |pod| {
            pod.status.nominated_node_name.as_str().into()
        }),
        ("status.phase", |pod| format!("{:?}", pod.status.phase).into()),
        ("status.podIP", |pod| pod.status.pod_ip.as_str().into()),
    ];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::pod::spec(&mut self.spec, &Path::ROOT.field("spec"), warnings);
        default::of_pod(&self.metadata, &mut self.spec);
        self.spec.enable_service_links.take_if(|enabled| *enabled);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::pod::pod(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::update::pod(old, self, &root.field("spec"), errors);
    }
}

impl Rules for PodTemplate {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::pod::spec(
            &mut self.template.spec,
            &Path::ROOT.field("template.spec"),
            warnings,
        );
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::pod::any_template(&self.template, &root.field("template"), errors);
    }
}

impl Rules for ReplicationController {
    const SELECTABLE: &'static [Selectable<Self>] = &[("status.replicas", |controller| {
        controller.status.replicas.to_string().into()
    })];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        for labels in [&mut self.spec.selector, &mut self.metadata.labels] {
            if labels.is_empty() {
                labels.clone_from(&self.spec.template.metadata.labels);
            }
        }
        default::pod::spec(
            &mut self.spec.template.spec,
            &Path::ROOT.field("spec.template.spec"),
            warnings,
        );
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        let spec = &self.spec;
        let path = root.field("spec");
        validate::meta::non_negative(spec.replicas, &path.field("replicas"), errors);
        validate::meta::non_negative(spec.min_ready_seconds, &path.field("minReadySeconds"), errors);
        validate::workload::pods(&spec.label_selector(), &spec.template, &path, errors);
    }
}

impl Rules for ResourceQuota {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::resources::parts_of_bytes(
            &self.spec.hard,
            &Path::ROOT.field("spec").field("hard"),
            warnings,
        );
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::quota::quota(self, &root.field("spec"), errors);
    }
}

impl Rules for Secret {
    const SELECTABLE: &'static [Selectable<Self>] = &[("type", |secret| secret.r#type.as_str().into())];

    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::config::secret(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::config::secret(self, root, errors);
        validate::secret_sync::rotation(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::update::secret(old, self, root, errors);
    }
}

impl Rules for Service {
    const SELECTABLE: &'static [Selectable<Self>] = &[
        ("spec.clusterIP", |service| {
            service.spec.cluster_ip.as_str().into()
        }),
        ("spec.type", |service| format!("{:?}", service.spec.r#type).into()),
    ];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::service::service(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::service::check(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::service::update(old, self, &root.field("spec"), errors);
    }
}

impl Rules for ServiceAccount {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::account(self, root, errors);
    }
}
