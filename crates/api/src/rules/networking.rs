//! The rules of the kinds of `networking.k8s.io` and `discovery.k8s.io`.

use crate::{
    EndpointSlice, Ingress, IngressClass, NetworkPolicy, default, errors::Errors, kind::Rules, path::Path,
    validate,
};

impl Rules for EndpointSlice {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::service::slice(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::endpoints::slice(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::meta::same(
            &old.address_type,
            &self.address_type,
            &root.field("addressType"),
            errors,
        );
    }
}

impl Rules for IngressClass {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        if let Some(parameters) = &mut self.spec.parameters {
            parameters.scope.get_or_insert_with(|| "Cluster".to_owned());
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::ingress::class(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let path = root.field("spec");
        validate::meta::same(
            &old.spec.controller,
            &self.spec.controller,
            &path.field("controller"),
            errors,
        );
    }
}

impl Rules for Ingress {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::ingress::check(self, &root.field("spec"), errors);
    }
}

impl Rules for NetworkPolicy {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::network_policy::network(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::network_policy::network(self, &root.field("spec"), errors);
    }
}
