//! The rules of the kinds of `admissionregistration.k8s.io`, `apiextensions.k8s.io` and `apiregistration.k8s.io`.

use crate::{
    APIService, CustomResourceDefinition, MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding,
    MutatingWebhookConfiguration, ReinvocationPolicy, ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding, ValidatingWebhookConfiguration, default, errors::Errors, kind::Rules,
    names, path::Path, validate,
};

impl Rules for ValidatingAdmissionPolicy {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::admission_policy::policy(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for ValidatingAdmissionPolicyBinding {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::admission_policy::binding(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for MutatingAdmissionPolicy {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::admission_policy::mutating_policy(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for MutatingAdmissionPolicyBinding {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::admission_policy::mutating_binding(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for APIService {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        let spec = &self.spec;
        let path = root.field("spec");
        let name = format!("{}.{}", spec.version, spec.group);
        if self.metadata.name != name {
            errors.invalid(
                &root.field("metadata.name"),
                format!("must be the version and the group: write `{name}`"),
            );
        }
        if !spec.group.is_empty() || spec.version != "v1" {
            validate::meta::reference(&spec.group, &path.field("group"), errors);
        }
        errors.about(
            &path.field("version"),
            &spec.version,
            names::dns_1035_label(&spec.version),
        );
        validate::meta::between(
            spec.group_priority_minimum,
            1,
            20_000,
            &path.field("groupPriorityMinimum"),
            errors,
        );
        validate::meta::between(
            spec.version_priority,
            1,
            1000,
            &path.field("versionPriority"),
            errors,
        );
        validate::meta::base64(&spec.ca_bundle, &path.field("caBundle"), errors);
        let has_ca = !spec.ca_bundle.is_empty();
        let skips = spec.insecure_skip_tls_verify;
        if has_ca && skips {
            errors.invalid(
                &path.field("insecureSkipTLSVerify"),
                "may not be true beside a caBundle",
            );
        }
        let path = path.field("service");
        match &spec.service {
            Some(service) => {
                validate::meta::required(&service.namespace, &path.field("namespace"), errors);
                validate::meta::required(&service.name, &path.field("name"), errors);
                validate::meta::port(service.port, &path.field("port"), errors);
            }
            None if has_ca || skips => {
                errors.required(&path, "is missing; caBundle and insecureSkipTLSVerify need it");
            }
            None => {}
        }
    }
}

impl Rules for CustomResourceDefinition {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::definition::definition(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::definition::check(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::definition::update(&old.spec, &self.spec, &root.field("spec"), errors);
    }
}

impl Rules for MutatingWebhookConfiguration {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        for webhook in &mut self.webhooks {
            webhook
                .reinvocation_policy
                .get_or_insert(ReinvocationPolicy::Never);
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::webhook::mutating(self, root, errors);
    }
}

impl Rules for ValidatingWebhookConfiguration {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::webhook::validating(self, root, errors);
    }
}
