//! Validates the cluster's configuration of the Pod Security Standards.

use super::meta;
use crate::{PodSecurityConfiguration, SecurityVersion, errors::Errors, names, path::Path};

/// The user of Kubernetes' controller manager. No exemption applies to the pods of controllers.
const CONTROLLERS: &str = "system:controller-manager";

pub(crate) fn check(configuration: &PodSecurityConfiguration, path: &Path<'_>, errors: &mut Errors) {
    let PodSecurityConfiguration { metadata, spec } = configuration;
    if metadata.name != PodSecurityConfiguration::NAME {
        errors.invalid(
            &Path::ROOT.field("metadata").field("name"),
            "must be `default`: a cluster has one configuration",
        );
    }
    for (field, version) in [
        ("enforceVersion", &spec.enforce_version),
        ("warnVersion", &spec.warn_version),
        ("auditVersion", &spec.audit_version),
    ] {
        if let Err(message) = version.parse::<SecurityVersion>() {
            errors.invalid(&path.field(field), message);
        }
    }
    let path = path.field("exemptions");
    for (index, name) in spec.exemptions.namespaces.iter().enumerate() {
        errors.about(
            &path.field("namespaces").index(index),
            name,
            names::dns_label(name),
        );
    }
    let users = path.field("usernames");
    for (index, name) in spec.exemptions.usernames.iter().enumerate() {
        meta::required(name, &users.index(index), errors);
        if name == CONTROLLERS {
            errors.invalid(
                &users.index(index),
                "would exempt everybody who may create a workload: exempt a namespace instead",
            );
        }
    }
}
