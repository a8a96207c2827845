//! The rules of the kinds of `rbac.authorization.k8s.io`.

use crate::{
    ClusterRole, ClusterRoleBinding, Role, RoleBinding, default, errors::Errors, kind::Rules, path::Path,
    validate,
};

impl Rules for ClusterRole {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::cluster_role(self, root, errors);
    }
}

impl Rules for ClusterRoleBinding {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::rbac::binding(&mut self.role_ref, &mut self.subjects);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::cluster_binding(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::unchanged(&old.role_ref, &self.role_ref, &root.field("roleRef"), errors);
    }
}

impl Rules for Role {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::role(self, root, errors);
    }
}

impl Rules for RoleBinding {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::rbac::binding(&mut self.role_ref, &mut self.subjects);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::binding(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::unchanged(&old.role_ref, &self.role_ref, &root.field("roleRef"), errors);
    }
}
