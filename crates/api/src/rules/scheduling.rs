//! The rules of the kinds of `scheduling.k8s.io`, `node.k8s.io`, `policy` and `autoscaling`.

use crate::{
    HorizontalPodAutoscaler, PodDisruptionBudget, PriorityClass, RuntimeClass, default, errors::Errors,
    kind::Rules, names, path::Path, validate,
};

impl Rules for HorizontalPodAutoscaler {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::autoscaler::autoscaler(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::autoscaler::check(self, root, errors);
    }
}

impl Rules for PodDisruptionBudget {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::policy::budget(self, &root.field("spec"), errors);
    }
}

impl Rules for PriorityClass {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        self.preemption_policy.get_or_insert_default();
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::policy::priority_class(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::meta::same(&old.value, &self.value, &root.field("value"), errors);
        validate::meta::same(
            &old.preemption_policy.unwrap_or_default(),
            &self.preemption_policy.unwrap_or_default(),
            &root.field("preemptionPolicy"),
            errors,
        );
    }
}

impl Rules for RuntimeClass {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        errors.about(
            &root.field("handler"),
            &self.handler,
            names::dns_label(&self.handler),
        );
        if let Some(overhead) = &self.overhead {
            validate::resources::list(
                overhead.pod_fixed.iter(),
                &root.field("overhead.podFixed"),
                errors,
            );
        }
        if let Some(scheduling) = &self.scheduling {
            let path = root.field("scheduling");
            validate::meta::labels(&scheduling.node_selector, &path.field("nodeSelector"), errors);
            let list = path.field("tolerations");
            validate::pod::tolerations(&scheduling.tolerations, &list, errors);
            validate::meta::distinct(&scheduling.tolerations, |one| format!("{one:?}"), &list, errors);
        }
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::meta::same(&old.handler, &self.handler, &root.field("handler"), errors);
    }
}
