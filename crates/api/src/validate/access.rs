//! Validates roles, bindings, service accounts and certificate signing requests.

use super::{meta, selector};
use crate::{
    CertificateSigningRequest, ClusterRole, ClusterRoleBinding, PolicyRule, RBAC_GROUP, Reason, Role,
    RoleBinding, RoleRef, ServiceAccount, Subject, errors::Errors, names, path::Path,
};

const CSR_BYTES_MAX: usize = 32 * 1024;

pub(crate) fn role(role: &Role, root: &Path<'_>, errors: &mut Errors) {
    let rules = root.field("rules");
    for (index, one) in role.rules.iter().enumerate() {
        let path = rules.index(index);
        rule(one, &path, errors);
        if !one.non_resource_urls.is_empty() {
            errors.invalid(
                &path.field("nonResourceURLs"),
                "belong to no namespace: use a ClusterRole",
            );
        }
    }
}

pub(crate) fn cluster_role(role: &ClusterRole, root: &Path<'_>, errors: &mut Errors) {
    for (index, one) in role.rules.iter().enumerate() {
        rule(one, &root.field("rules").index(index), errors);
    }
    let Some(aggregation) = &role.aggregation_rule else {
        return;
    };
    let path = root.field("aggregationRule");
    let path = path.field("clusterRoleSelectors");
    if aggregation.cluster_role_selectors.is_empty() {
        errors.required(&path, "must have at least one selector");
    }
    for (index, one) in aggregation.cluster_role_selectors.iter().enumerate() {
        selector::check(one, &path.index(index), errors);
    }
}

fn rule(rule: &PolicyRule, path: &Path<'_>, errors: &mut Errors) {
    if rule.verbs.is_empty() {
        errors.required(&path.field("verbs"), "must name at least one verb, such as get");
    }
    if !rule.non_resource_urls.is_empty() {
        if rule.api_groups.len() + rule.resources.len() + rule.resource_names.len() > 0 {
            errors.invalid(
                &path.field("nonResourceURLs"),
                "may not stand beside resources: write two rules",
            );
        }
        return;
    }
    if rule.api_groups.is_empty() {
        errors.required(
            &path.field("apiGroups"),
            r#"must name at least one group; [""] is the core group"#,
        );
    }
    if rule.resources.is_empty() {
        errors.required(
            &path.field("resources"),
            "must name at least one resource, such as pods",
        );
    }
}

pub(crate) fn binding(binding: &RoleBinding, root: &Path<'_>, errors: &mut Errors) {
    role_ref(
        &binding.role_ref,
        &["Role", "ClusterRole"],
        &root.field("roleRef"),
        errors,
    );
    for (index, one) in binding.subjects.iter().enumerate() {
        subject(one, &root.field("subjects").index(index), errors);
    }
}

pub(crate) fn cluster_binding(binding: &ClusterRoleBinding, root: &Path<'_>, errors: &mut Errors) {
    role_ref(
        &binding.role_ref,
        &["ClusterRole"],
        &root.field("roleRef"),
        errors,
    );
    let subjects = root.field("subjects");
    for (index, one) in binding.subjects.iter().enumerate() {
        let path = subjects.index(index);
        subject(one, &path, errors);
        if one.kind == Subject::SERVICE_ACCOUNT {
            meta::required(&one.namespace, &path.field("namespace"), errors);
        }
    }
}

fn role_ref(role: &RoleRef, kinds: &[&str], path: &Path<'_>, errors: &mut Errors) {
    one_of(&role.api_group, &[RBAC_GROUP], &path.field("apiGroup"), errors);
    one_of(&role.kind, kinds, &path.field("kind"), errors);
    meta::required(&role.name, &path.field("name"), errors);
}

fn subject(subject: &Subject, path: &Path<'_>, errors: &mut Errors) {
    let kinds = [Subject::USER, Subject::GROUP, Subject::SERVICE_ACCOUNT];
    one_of(&subject.kind, &kinds, &path.field("kind"), errors);
    if subject.kind != Subject::SERVICE_ACCOUNT {
        one_of(&subject.api_group, &[RBAC_GROUP], &path.field("apiGroup"), errors);
        return meta::required(&subject.name, &path.field("name"), errors);
    }
    meta::reference(&subject.name, &path.field("name"), errors);
    if !subject.api_group.is_empty() {
        errors.invalid(&path.field("apiGroup"), "must be left out for a service account");
    }
}

fn one_of(value: &str, allowed: &[&str], path: &Path<'_>, errors: &mut Errors) {
    if !allowed.contains(&value) {
        let message = format!("`{value}` is not supported: write {}", allowed.join(" or "));
        errors.push(path, Reason::NotSupported, message);
    }
}

pub(crate) fn account(account: &ServiceAccount, root: &Path<'_>, errors: &mut Errors) {
    let path = root.field("imagePullSecrets");
    for (index, secret) in account.image_pull_secrets.iter().enumerate() {
        errors.warn_about(
            &path.index(index).field("name"),
            &secret.name,
            names::dns_subdomain(&secret.name),
        );
    }
}

pub(crate) fn signing_request(request: &CertificateSigningRequest, root: &Path<'_>, errors: &mut Errors) {
    let path = root.field("spec");
    let spec = &request.spec;
    meta::base64(&spec.request, &path.field("request"), errors);
    let pem = request.pem();
    if pem.len() > CSR_BYTES_MAX || !pem.contains("BEGIN CERTIFICATE REQUEST") {
        let message = format!(
            "must be a CERTIFICATE REQUEST in PEM of at most {CSR_BYTES_MAX} bytes, encoded in base64"
        );
        errors.invalid(&path.field("request"), message);
    }
    let signer = spec.signer_name.split_once('/');
    if signer.is_none_or(|(domain, name)| domain.is_empty() || name.is_empty()) {
        let message = "must be DOMAIN/NAME, such as kubernetes.io/kube-apiserver-client";
        errors.invalid(&path.field("signerName"), message);
    }
    if let Some(seconds) = spec.expiration_seconds {
        meta::between(
            seconds,
            600,
            i32::MAX.into(),
            &path.field("expirationSeconds"),
            errors,
        );
    }
    if spec.usages.is_empty() {
        errors.required(
            &path.field("usages"),
            "must name at least one usage, such as `client auth`",
        );
    }
}

/// Refuses changes of the immutable fields of bindings and signing requests.
pub(crate) fn unchanged<T: PartialEq>(old: &T, new: &T, path: &Path<'_>, errors: &mut Errors) {
    if old != new {
        errors.immutable(path, "may not change: delete the object and create it again");
    }
}
