//! Validates the claims of devices in a pod.

use super::meta;
use crate::{Container, PodSpec, errors::Errors, names, path::Path};

/// Checks the pod spec found at `path`.
pub(super) fn of_pod(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if !spec.resources.claims.is_empty() {
        errors.forbidden(
            &path.field("resources").field("claims"),
            "may be stated for containers only",
        );
    }
    let path = path.field("resourceClaims");
    meta::distinct(&spec.resource_claims, |claim| claim.name.clone(), &path, errors);
    for (index, claim) in spec.resource_claims.iter().enumerate() {
        let path = path.index(index);
        errors.about(&path.field("name"), &claim.name, names::dns_label(&claim.name));
        let sources = [
            ("resourceClaimName", &claim.resource_claim_name),
            ("resourceClaimTemplateName", &claim.resource_claim_template_name),
        ];
        meta::exactly_one(
            &sources.map(|(field, name)| (field, name.is_some())),
            &path,
            errors,
        );
        for (field, name) in sources {
            if let Some(name) = name {
                meta::reference(name, &path.field(field), errors);
            }
        }
    }
}

/// Checks a container's `resources.claims`, which are found at `path`.
pub(super) fn of_container(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let claims = &container.resources.claims;
    meta::distinct(
        claims,
        |claim| format!("{}/{}", claim.name, claim.request),
        path,
        errors,
    );
    for (index, claim) in claims.iter().enumerate() {
        let path = path.index(index);
        if spec.resource_claims.iter().all(|own| own.name != claim.name) {
            let message = format!("`{}` is not among the resourceClaims of this pod", claim.name);
            errors.invalid(&path.field("name"), message);
        }
        if !claim.request.is_empty() {
            errors.about(
                &path.field("request"),
                &claim.request,
                names::dns_label(&claim.request),
            );
        }
    }
}
