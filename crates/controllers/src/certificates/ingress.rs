//! Certificates for Ingresses that ask for them by annotation.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value;
use skep_api::{
    Certificate, CertificatePrivateKey, CertificateSpec, Ingress, IngressTls, IssuerReference, Kind, Object,
    ObjectKey, ObjectMeta, OwnerReference, Resource, validate,
};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use super::{COMPONENT, content::names};
use crate::{Context, Controller, EventNote, Reconciled, events, pods::versions};

const PREFIX: &str = "cert-manager.io/";

/// The most certificates of an Ingress, and the most hosts in all of them: each entry without hosts repeats those of all rules.
const CERTIFICATES_MAX: usize = 256;
const HOSTS_MAX: usize = 4096;

/// Keeps a Certificate for each entry of `spec.tls` of an Ingress that names an issuer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IngressCertificateController;

impl Controller for IngressCertificateController {
    fn name(&self) -> &'static str {
        "ingress-certificate-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Ingress)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((_, after)) = versions::<Ingress>(event) {
            return after.map(Resource::key).into_iter().collect();
        }
        if !is_edited(event) {
            return Vec::new();
        }
        let ingresses = state.list::<Ingress>(Some(&event.key.namespace));
        let named = |ingress: &&Ingress| {
            ingress
                .spec
                .tls
                .iter()
                .any(|tls| tls.secret_name == event.key.name)
        };
        ingresses.filter(named).map(Resource::key).collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Ingress>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(ingress) = ctx.state.get::<Ingress>(key) else {
            return result;
        };
        if ingress.metadata.is_deleting() {
            return result;
        }
        let mut problems = Vec::new();
        let wanted = valid(ingress, &mut problems);
        for certificate in wanted.values() {
            match keep(ctx.state, ingress, certificate) {
                Ok(change) => result.changes.extend(change),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() {
            let owned = ctx.state.owned_by(&ingress.metadata.uid);
            let is_left = |object: &&std::sync::Arc<Object>| {
                let is_certificate = object.kind() == Kind::Certificate && !object.meta().is_deleting();
                is_certificate && !wanted.contains_key(&object.meta().name)
            };
            let left = owned.filter(is_left);
            result
                .changes
                .extend(left.map(|object| Change::delete(object, DeleteOptions::default())));
        }
        let notes = problems
            .iter()
            .map(|problem| EventNote::warning(ingress, COMPONENT, "BadConfig", problem));
        result
            .events
            .extend(notes.filter(|note| !events::is_recorded(ctx.state, note)));
        result
    }
}

/// True if a Certificate is new or gone, or its spec has changed.
fn is_edited(event: &StateEvent) -> bool {
    versions::<Certificate>(event)
        .is_some_and(|(before, after)| before.map(|one| &one.spec) != after.map(|one| &one.spec))
}

/// The change that gives an Ingress this Certificate, if it has not got it.
///
/// # Errors
/// If somebody else's Certificate has the name, and is not for all of the hosts.
fn keep(state: &State, ingress: &Ingress, wanted: &Certificate) -> Result<Option<Change>, String> {
    let Some(present) = state.get::<Certificate>(&wanted.key()) else {
        return Ok(Some(Change::create(wanted.clone())));
    };
    let is_own = present
        .metadata
        .controller()
        .is_some_and(|owner| owner.uid == ingress.metadata.uid);
    if is_own {
        let updated = || Certificate {
            spec: wanted.spec.clone(),
            ..present.clone()
        };
        return Ok((present.spec != wanted.spec).then(|| Change::update(updated())));
    }
    let covered = names(&present.spec);
    match names(&wanted.spec).difference(&covered).next() {
        None => Ok(None),
        Some(host) => Err(format!(
            "Certificate {} is not this Ingress's, and not for {host}: choose another secretName in spec.tls",
            wanted.metadata.name
        )),
    }
}

/// Those of [`wanted_by`] that are valid.
fn valid(ingress: &Ingress, problems: &mut Vec<String>) -> BTreeMap<String, Certificate> {
    let mut wanted = wanted_by(ingress, problems);
    wanted.retain(|_, certificate| {
        let errors = validate::object(&certificate.clone().into());
        let told = errors.iter().map(|error| {
            let name = &certificate.metadata.name;
            format!("no Certificate {name} can be made: {error}")
        });
        problems.extend(told);
        errors.is_empty()
    });
    wanted
}

/// The Certificates that the annotations of an Ingress ask for, by name.
pub(crate) fn wanted_by(ingress: &Ingress, problems: &mut Vec<String>) -> BTreeMap<String, Certificate> {
    let mut wanted = BTreeMap::new();
    let Some(template) = template(ingress, problems) else {
        return wanted;
    };
    let count = |tls: &IngressTls| {
        if tls.hosts.is_empty() {
            ingress.spec.rules.len()
        } else {
            tls.hosts.len()
        }
    };
    if ingress.spec.tls.len() > CERTIFICATES_MAX
        || ingress.spec.tls.iter().map(count).sum::<usize>() > HOSTS_MAX
    {
        problems.push(format!(
            "spec.tls asks for more than {CERTIFICATES_MAX} certificates or {HOSTS_MAX} hosts: divide the Ingress"
        ));
        return wanted;
    }
    for (index, tls) in ingress.spec.tls.iter().enumerate() {
        if tls.secret_name.is_empty() {
            problems.push(format!(
                "spec.tls[{index}] has no secretName: name the secret that the certificate is to be kept in"
            ));
            continue;
        }
        let rules = ingress.spec.rules.iter().map(|rule| &rule.host);
        let hosts: Vec<&String> = if tls.hosts.is_empty() {
            rules.filter(|host| !host.is_empty()).collect()
        } else {
            tls.hosts.iter().collect()
        };
        let certificate = wanted
            .entry(tls.secret_name.clone())
            .or_insert_with(|| certificate(ingress, &tls.secret_name, &template));
        let dns_names = &mut certificate.spec.dns_names;
        for host in hosts {
            if !dns_names.contains(host) {
                dns_names.push(host.clone());
            }
        }
    }
    wanted
}

fn certificate(ingress: &Ingress, name: &str, template: &CertificateSpec) -> Certificate {
    Certificate {
        metadata: ObjectMeta {
            name: name.to_owned(),
            namespace: ingress.metadata.namespace.clone(),
            labels: ingress.metadata.labels.clone(),
            owner_references: vec![OwnerReference::controller_of(Kind::Ingress, &ingress.metadata)],
            ..ObjectMeta::default()
        },
        spec: CertificateSpec {
            secret_name: name.to_owned(),
            ..template.clone()
        },
        ..Certificate::default()
    }
}

/// What the annotations say about all certificates; `None` if they name no issuer.
fn template(ingress: &Ingress, problems: &mut Vec<String>) -> Option<CertificateSpec> {
    let annotation = |name: &str| {
        let value = ingress.metadata.annotations.get(&format!("{PREFIX}{name}"))?;
        Some(value.trim().to_owned()).filter(|value| !value.is_empty())
    };
    let (kind, name) = match (annotation("cluster-issuer"), annotation("issuer")) {
        (Some(name), None) => ("ClusterIssuer".to_owned(), name),
        (None, Some(name)) => {
            let kind = annotation("issuer-kind").unwrap_or_else(|| "Issuer".to_owned());
            (kind, name)
        }
        (None, None) => return None,
        (Some(_), Some(_)) => {
            problems.push("the annotations cert-manager.io/cluster-issuer and cert-manager.io/issuer exclude each other: remove one".to_owned());
            return None;
        }
    };
    let chosen = |name: &str| annotation(name).map(|value| (format!("{PREFIX}{name}"), value));
    let size = chosen("private-key-size");
    let key = CertificatePrivateKey {
        algorithm: read(chosen("private-key-algorithm"), problems),
        encoding: read(chosen("private-key-encoding"), problems),
        rotation_policy: read(chosen("private-key-rotation-policy"), problems),
        size: size.map_or(0, |(name, value)| {
            value.parse().unwrap_or_else(|_| {
                problems.push(format!(
                    "the annotation {name} is `{value}`, which is no number of bits such as 2048"
                ));
                0
            })
        }),
    };
    let usages = annotation("usages").unwrap_or_default();
    let usages = usages.split(',').map(str::trim).filter(|usage| !usage.is_empty());
    Some(CertificateSpec {
        issuer_ref: IssuerReference {
            name,
            kind,
            group: annotation("issuer-group").unwrap_or_else(|| "cert-manager.io".to_owned()),
        },
        common_name: annotation("common-name").unwrap_or_default(),
        duration: annotation("duration"),
        renew_before: annotation("renew-before"),
        usages: usages.map(str::to_owned).collect(),
        private_key: Some(key).filter(|key| *key != CertificatePrivateKey::default()),
        ..CertificateSpec::default()
    })
}

/// Reads the value of an annotation as that of a field.
fn read<T: DeserializeOwned>(annotation: Option<(String, String)>, problems: &mut Vec<String>) -> Option<T> {
    let (name, value) = annotation?;
    let read = serde_json::from_value(Value::String(value));
    read.map_err(|error| problems.push(format!("the annotation {name} is not supported: {error}")))
        .ok()
}
