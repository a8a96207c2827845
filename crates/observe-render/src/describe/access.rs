//! Describes service accounts, roles, bindings and certificate signing requests.

use skep_api::{CertificateSigningRequest, ObjectMeta, PolicyRule, RoleRef, ServiceAccount, Subject};
use skep_pki::{Identity, identity_of_csr};

use super::{labels, names, page::Page};

pub(super) fn account(page: &mut Page, account: &ServiceAccount) {
    names(page, &account.metadata);
    labels(page, 0, &account.metadata);
    page.list(
        0,
        "Image pull secrets",
        account.image_pull_secrets.iter().map(|secret| &secret.name),
    );
    page.list(
        0,
        "Mountable secrets",
        account.secrets.iter().map(|secret| &secret.name),
    );
    page.field(
        0,
        "Automount token",
        account
            .automount_service_account_token
            .unwrap_or(true)
            .to_string(),
    );
}

pub(super) fn role(page: &mut Page, meta: &ObjectMeta, rules: &[PolicyRule]) {
    names(page, meta);
    labels(page, 0, meta);
    page.heading(0, "PolicyRule");
    page.table(1, &PolicyRule::HEADINGS, rules.iter().flat_map(PolicyRule::rows));
}

pub(super) fn binding(page: &mut Page, meta: &ObjectMeta, role: &RoleRef, subjects: &[Subject]) {
    names(page, meta);
    labels(page, 0, meta);
    page.heading(0, "Role");
    page.field(1, "Kind", &role.kind);
    page.field(1, "Name", &role.name);
    page.heading(0, "Subjects");
    let rows = subjects
        .iter()
        .map(|one| vec![one.kind.clone(), one.name.clone(), one.namespace.clone()]);
    page.table(1, &["Kind", "Name", "Namespace"], rows);
}

pub(super) fn signing_request(page: &mut Page, request: &CertificateSigningRequest) {
    names(page, &request.metadata);
    labels(page, 0, &request.metadata);
    page.field(0, "Requesting User", &request.spec.username);
    page.field(0, "Signer", &request.spec.signer_name);
    page.field(0, "Status", request.summary());
    for condition in &request.status.conditions {
        page.field_if(1, &condition.r#type, &condition.message);
    }
    if let Some(Identity::User { name, groups }) = identity_of_csr(&request.pem()) {
        page.heading(0, "Subject");
        page.field(1, "User", name);
        page.list(1, "Groups", groups);
    }
}
