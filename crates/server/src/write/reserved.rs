//! Protects objects that skep manages itself against manual changes.

use skep_api::{Kind, Object, PriorityClass, SEALING_KEYS_TYPE, Secret};

use crate::{
    failure::Failure,
    join::{self, CA_SECRET, REVOKED_TYPE},
};

/// Namespaces that every cluster has; the last two since format 8.
pub(crate) const SYSTEM_NAMESPACES: [&str; 4] = [
    "default",
    "kube-system",
    "kube-public",
    skep_controllers::LEASE_NAMESPACE,
];

/// Refuses to delete required objects.
pub(super) fn check_delete(object: &Object) -> Result<(), Failure> {
    let kind = object.kind();
    let key = object.key();
    let why = match (kind, own_secret(object).map(|secret| secret.r#type.as_str())) {
        (Kind::Namespace, _) if SYSTEM_NAMESPACES.contains(&key.name.as_str()) => {
            "this namespace may not be deleted"
        }
        (Kind::PriorityClass, _) if key.name.starts_with(PriorityClass::SYSTEM_PREFIX) => {
            "the cluster's own priority classes may not be deleted"
        }
        (Kind::Secret, _) if (key.namespace.as_str(), key.name.as_str()) == CA_SECRET => {
            "the cluster's CA may not be deleted: rotate it"
        }
        (_, Some(REVOKED_TYPE)) => "certificates stay revoked until they have ended",
        (_, Some(SEALING_KEYS_TYPE)) => "the sealing keys may not be deleted: no SealedSecret would open",
        _ => return Ok(()),
    };
    Err(Failure::Forbidden(kind, key, why.to_owned()))
}

/// Refuses to create objects that only skep creates.
pub(super) fn check_create(object: &Object) -> Result<(), Failure> {
    match own_secret(object) {
        Some(secret) => Err(forbidden(
            secret,
            "secrets of the type",
            "are made by skep itself",
        )),
        None => Ok(()),
    }
}

/// Refuses changes to the content of objects that skep manages; labels and annotations are allowed.
pub(super) fn check_update(live: &Object, new: &Object) -> Result<(), Failure> {
    let (Object::Secret(before), Object::Secret(after)) = (live, new) else {
        return Ok(());
    };
    let kept = |secret: &Secret| {
        let metadata = &secret.metadata;
        (
            secret.r#type.clone(),
            secret.data.clone(),
            secret.immutable,
            metadata.owner_references.clone(),
            metadata.finalizers.clone(),
        )
    };
    let own = own_secret(live).or_else(|| own_secret(new));
    match own.filter(|_| kept(before) != kept(after)) {
        Some(secret) => Err(forbidden(
            secret,
            "what is in secrets of the type",
            "is skep's own",
        )),
        None => Ok(()),
    }
}

fn own_secret(object: &Object) -> Option<&Secret> {
    match object {
        Object::Secret(secret) if join::is_own(secret) => Some(secret),
        _ => None,
    }
}

fn forbidden(secret: &Secret, subject: &str, rule: &str) -> Failure {
    let why = format!("{subject} {} {rule}", secret.r#type);
    Failure::Forbidden(Kind::Secret, secret.metadata.key(), why)
}
