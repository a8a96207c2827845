//! The ServiceAccounts of converted applications, and the validation of those.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_api::admit::{self, Validation};

use crate::{Notes, json};

/// Stands in for the other program's controller, and has its rights.
pub(crate) const NAME: &str = "skep-deployer";

/// An account and its binding for each namespace in which one of the applications names it.
pub(crate) fn for_applications(applications: &[&Value], notes: &mut Notes) -> Vec<Value> {
    let mut namespaces = BTreeSet::new();
    for application in applications {
        let namespace = json::namespace(application);
        if application["spec"]["source"]["serviceAccountName"] != NAME {
            notes.add(
                &json::title(application),
                "its ServiceAccount needs at least the role `edit` in its namespace",
            );
        } else if namespace.contains("${") {
            notes.add(
                &json::title(application),
                format!("its namespace is a variable: add the ServiceAccount {NAME} there"),
            );
        } else {
            namespaces.insert(namespace);
        }
    }
    let mut objects = Vec::new();
    for namespace in namespaces {
        notes.add(
            namespace,
            format!(
                "the ServiceAccount {NAME} is cluster-admin, and whoever may edit its namespace can use it"
            ),
        );
        objects.push(json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": NAME, "namespace": namespace } }));
        objects.push(json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": { "name": format!("{NAME}-{namespace}") },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin" },
            "subjects": [{ "kind": "ServiceAccount", "name": NAME, "namespace": namespace }],
        }));
    }
    objects
}

/// Names the applications that a cluster would refuse, and those that have the same name.
pub(crate) fn validate(applications: &[&Value], errors: &mut Notes) {
    let mut seen = BTreeSet::new();
    for &application in applications {
        let title = json::title(application);
        if !seen.insert(title.clone()) {
            errors.add(&title, "two applications have this name: rename one");
        }
        let mut judged = application.clone();
        json::take(&mut judged, "spec.source.helm.values");
        // The value of a variable is not known yet.
        if !judged.to_string().contains("${") {
            for error in admit::decode(judged, Validation::Strict)
                .err()
                .unwrap_or_default()
            {
                errors.add(&title, error.to_string());
            }
        }
    }
}
