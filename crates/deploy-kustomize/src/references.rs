//! Lets references follow the resources that were renamed or moved to another namespace.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_api::Kind;

use crate::{
    Step,
    fields::{templates, text, visit},
    resource::Resource,
};

/// The form of a field that refers to another resource.
#[derive(Clone, Copy)]
enum Reference {
    /// The name of a resource of this kind.
    Name(Kind),
    /// A mapping with `kind` and `name`.
    Typed,
    /// A mapping with `name` and `namespace`.
    Qualified(Kind),
}

use Reference::{Name, Qualified, Typed};

const IN_POD: [(&str, Kind); 8] = [
    ("imagePullSecrets.name", Kind::Secret),
    ("priorityClassName", Kind::PriorityClass),
    ("serviceAccountName", Kind::ServiceAccount),
    ("volumes.configMap.name", Kind::ConfigMap),
    (
        "volumes.persistentVolumeClaim.claimName",
        Kind::PersistentVolumeClaim,
    ),
    ("volumes.projected.sources.configMap.name", Kind::ConfigMap),
    ("volumes.projected.sources.secret.name", Kind::Secret),
    ("volumes.secret.secretName", Kind::Secret),
];

const IN_CONTAINER: [(&str, Kind); 4] = [
    ("env.valueFrom.configMapKeyRef.name", Kind::ConfigMap),
    ("env.valueFrom.secretKeyRef.name", Kind::Secret),
    ("envFrom.configMapRef.name", Kind::ConfigMap),
    ("envFrom.secretRef.name", Kind::Secret),
];

const AUTH_SECRET: &str = "/metadata/annotations/nginx.ingress.kubernetes.io~1auth-secret";

/// Resources by each name that they have had.
struct Index<'a>(BTreeMap<&'a str, Vec<&'a Resource>>);

/// The documents of the resources, with their references updated.
pub(crate) fn resolve(resources: &[Resource]) -> Step<Vec<Value>> {
    let mut index = Index(BTreeMap::new());
    for resource in resources {
        for (_, name) in resource.keys() {
            index.0.entry(name).or_default().push(resource);
        }
    }
    resources
        .iter()
        .map(|resource| index.document(resource))
        .collect()
}

impl Index<'_> {
    fn document(&self, from: &Resource) -> Step<Value> {
        let mut document = from.document.clone();
        let mut result = Ok(());
        for (path, reference) in from.built_in().map_or_default(references) {
            visit(&mut document, &path, &mut |field| {
                if let Err(problem) = self.follow(from, field, reference) {
                    result = Err(format!("{from}: {path}: {problem}"));
                }
            });
        }
        if from.kind() == "Ingress"
            && let Some(field) = document.pointer_mut(AUTH_SECRET)
        {
            self.follow(from, field, Name(Kind::Secret))?;
        }
        result.map(|()| document)
    }

    fn follow(&self, from: &Resource, field: &mut Value, reference: Reference) -> Step {
        let (kind, name) = match reference {
            Name(kind) => (kind.as_str(), text(field)),
            Typed => (text(&field["kind"]), text(&field["name"])),
            Qualified(kind) => (
                field["kind"].as_str().unwrap_or(kind.as_str()),
                text(&field["name"]),
            ),
        };
        let Some(target) = self.find(from, kind, text(&field["namespace"]), name)? else {
            return Ok(());
        };
        match reference {
            Name(_) => *field = target.name().into(),
            Typed | Qualified(_) => field["name"] = target.name().into(),
        }
        if let (Qualified(_), Some(namespace)) = (reference, target.document["metadata"].get("namespace")) {
            field["namespace"] = namespace.clone();
        }
        Ok(())
    }

    /// Of several resources that had the name, the one that came through the most kustomizations together with `from`.
    fn find(&self, from: &Resource, kind: &str, namespace: &str, name: &str) -> Step<Option<&Resource>> {
        let is_in_reach = |one: &Resource| match namespace {
            "" => !from.is_namespaced() || !one.is_namespaced() || one.namespace() == from.namespace(),
            stated => one.keys().any(|(namespace, _)| namespace == stated),
        };
        let closeness = |one: &Resource| {
            one.layers
                .iter()
                .filter(|layer| from.layers.contains(layer))
                .count()
        };
        let named = self.0.get(name).into_iter().flatten().copied();
        let mut candidates = named.filter(|one| one.kind() == kind && is_in_reach(one));
        let Some(best) = candidates.clone().max_by_key(|one| closeness(one)) else {
            return Ok(None);
        };
        match candidates.find(|one| closeness(one) == closeness(best) && one.name() != best.name()) {
            Some(other) => Err(format!(
                "`{name}` could mean {other} or {best}: write the full name"
            )),
            None => Ok(Some(best)),
        }
    }
}

fn references(kind: Kind) -> Vec<(String, Reference)> {
    let mut all: Vec<_> = outside_pods(kind)
        .iter()
        .map(|(path, reference)| ((*path).to_owned(), *reference))
        .collect();
    let pod = match templates(Some(kind)).last() {
        Some(template) => format!("{template}.spec"),
        None if kind == Kind::Pod => "spec".to_owned(),
        None => return all,
    };
    all.extend(IN_POD.map(|(path, kind)| (format!("{pod}.{path}"), Name(kind))));
    for list in ["containers", "initContainers"] {
        all.extend(IN_CONTAINER.map(|(path, kind)| (format!("{pod}.{list}.{path}"), Name(kind))));
    }
    all
}

fn outside_pods(kind: Kind) -> &'static [(&'static str, Reference)] {
    match kind {
        Kind::StatefulSet => &[
            ("spec.serviceName", Name(Kind::Service)),
            (
                "spec.volumeClaimTemplates.spec.storageClassName",
                Name(Kind::StorageClass),
            ),
        ],
        Kind::PersistentVolume | Kind::PersistentVolumeClaim => &[
            ("spec.storageClassName", Name(Kind::StorageClass)),
            ("spec.volumeName", Name(Kind::PersistentVolume)),
        ],
        Kind::Ingress => &[
            ("spec.defaultBackend.service.name", Name(Kind::Service)),
            ("spec.rules.http.paths.backend.service.name", Name(Kind::Service)),
            ("spec.tls.secretName", Name(Kind::Secret)),
        ],
        Kind::HorizontalPodAutoscaler => &[("spec.scaleTargetRef", Typed)],
        Kind::ServiceAccount => &[("imagePullSecrets.name", Name(Kind::Secret))],
        Kind::Role | Kind::ClusterRole => &[
            ("rules.resourceNames", Name(Kind::ConfigMap)),
            ("rules.resourceNames", Name(Kind::Secret)),
        ],
        Kind::RoleBinding | Kind::ClusterRoleBinding => {
            &[("roleRef", Typed), ("subjects", Qualified(Kind::ServiceAccount))]
        }
        Kind::MutatingWebhookConfiguration | Kind::ValidatingWebhookConfiguration => {
            &[("webhooks.clientConfig.service", Qualified(Kind::Service))]
        }
        _ => &[],
    }
}
