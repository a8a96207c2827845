//! The rules of the kinds of `apps`.

use crate::{
    ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet, default,
    errors::Errors,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

impl Rules for ControllerRevision {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::meta::non_negative(self.revision, &root.field("revision"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::meta::same(&old.data, &self.data, &root.field("data"), errors);
    }
}

impl Rules for DaemonSet {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::workload::daemon_set(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::daemon_set::check(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let path = root.field("spec");
        validate::meta::same(
            &old.spec.selector,
            &self.spec.selector,
            &path.field("selector"),
            errors,
        );
    }
}

impl Rules for Deployment {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::workload::deployment(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::workload::deployment(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let path = root.field("spec");
        validate::meta::same(
            &old.spec.selector,
            &self.spec.selector,
            &path.field("selector"),
            errors,
        );
    }
}

impl Rules for ReplicaSet {
    const SELECTABLE: &'static [Selectable<Self>] =
        &[("status.replicas", |set| set.status.replicas.to_string().into())];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::workload::replica_set(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::workload::replica_set(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let path = root.field("spec");
        validate::meta::same(
            &old.spec.selector,
            &self.spec.selector,
            &path.field("selector"),
            errors,
        );
    }
}

impl Rules for StatefulSet {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::workload::stateful_set(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::stateful_set::check(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let path = root.field("spec");
        let old = &old.spec;
        let new = &self.spec;
        validate::meta::same(&old.selector, &new.selector, &path.field("selector"), errors);
        validate::meta::same(
            &old.service_name,
            &new.service_name,
            &path.field("serviceName"),
            errors,
        );
        let templates = path.field("volumeClaimTemplates");
        validate::claim::update_templates(
            &old.volume_claim_templates,
            &new.volume_claim_templates,
            &templates,
            errors,
        );
    }
}
