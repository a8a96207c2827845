//! The Secret that an ExternalSecret or a SealedSecret generates.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_access::is_cluster_key;
pub(crate) use skep_api::marks::ADOPT;
use skep_api::{
    OPAQUE_SECRET, Object, ObjectMeta, OwnerReference, Secret, SecretTemplate, merge::LAST_APPLIED, validate,
};
use skep_state::{Change, State};

use crate::Data;

/// Why the Secret is left as it is.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The name is that of one of the cluster's own keys.
    #[error("metadata.name: is reserved for the cluster's own keys")]
    Reserved,
    /// A Secret of this name was made by somebody else.
    #[error(
        "Secret {0} exists already: delete it, or hand it over with `skep annotate secret {0} {ADOPT}=true`"
    )]
    Exists(String),
    /// The Secret has a controller of this kind and name.
    #[error("the Secret belongs to {0} {1}: delete that first, or choose another name")]
    Owned(String, String),
    /// A source has an empty value for this key, which has a value in the Secret.
    #[error(
        "the source's value for {0} has become empty: if that is intended, remove the key from the Secret"
    )]
    Emptied(String),
    /// The result does not pass validation.
    #[error("the Secret would be invalid: {0}")]
    Invalid(String),
}

/// The write that gives the owner's Secret exactly this data; `None` if it has it. Others' labels and annotations stay.
///
/// # Errors
/// If the Secret is not the owner's to write, or the result would be invalid.
pub fn secret_change(
    state: &State,
    owner: &Object,
    template: &SecretTemplate,
    data: &Data,
) -> Result<Option<Change>, TargetError> {
    let live = state.get::<Secret>(&owner.key());
    let wanted = filled(live.cloned().unwrap_or_default(), owner, template, data);
    if is_cluster_key(&wanted) || live.is_some_and(is_cluster_key) {
        return Err(TargetError::Reserved);
    }
    if live == Some(&wanted) {
        return Ok(None);
    }
    let wanted = Object::from(wanted);
    let mut errors = validate::object(&wanted);
    if let Some(live) = live {
        check_owner(&live.metadata, owner)?;
        if matches!(owner, Object::ExternalSecret(_)) {
            check_not_emptied(live, data)?;
        }
        errors.extend(validate::update(&live.clone().into(), &wanted));
    }
    match (errors.first(), live) {
        (Some(error), _) => Err(TargetError::Invalid(error.to_string())),
        (None, Some(_)) => Ok(Some(Change::update(wanted))),
        (None, None) => Ok(Some(Change::create(wanted))),
    }
}

fn filled(mut secret: Secret, owner: &Object, template: &SecretTemplate, data: &Data) -> Secret {
    let meta = &mut secret.metadata;
    meta.name.clone_from(&owner.meta().name);
    meta.namespace.clone_from(&owner.meta().namespace);
    meta.labels.extend(template.labels.clone());
    let annotations = template.annotations.clone().into_iter();
    meta.annotations
        .extend(annotations.filter(|(name, _)| name != Secret::CHANGED_AT));
    meta.annotations
        .retain(|name, _| name != ADOPT && name != LAST_APPLIED);
    meta.owner_references
        .retain(|reference| !reference.is_controller());
    meta.owner_references
        .push(OwnerReference::controller_of(owner.kind(), owner.meta()));
    secret.r#type = match template.r#type.as_str() {
        "" => OPAQUE_SECRET.to_owned(),
        other => other.to_owned(),
    };
    secret.data = data
        .iter()
        .map(|(key, value)| (key.clone(), STANDARD.encode(value)))
        .collect();
    secret
}

fn check_owner(live: &ObjectMeta, owner: &Object) -> Result<(), TargetError> {
    match live.controller() {
        Some(other) if other.uid != owner.meta().uid => {
            Err(TargetError::Owned(other.kind.clone(), other.name.clone()))
        }
        None if live.annotations.get(ADOPT).is_none_or(|value| value != "true") => {
            Err(TargetError::Exists(live.name.clone()))
        }
        _ => Ok(()),
    }
}

/// A script such as `echo "PASSWORD=$(failing)"` succeeds with an empty value.
pub(crate) fn check_not_emptied(live: &Secret, data: &Data) -> Result<(), TargetError> {
    let mut values = live.data.iter();
    let emptied = values.find(|(key, old)| !old.is_empty() && data.get(*key).is_some_and(Vec::is_empty));
    emptied.map_or(Ok(()), |(key, _)| Err(TargetError::Emptied(key.clone())))
}
