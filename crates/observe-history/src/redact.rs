//! Serializes objects for the journal, without the values of Secrets.
//!
//! A Secret's annotations lose their values too: tools put the applied manifest or their command line there.

use skep_api::{Object, Secret};

/// Stands for a value of a Secret. It is not base64, so that applying a past Secret fails instead of overwriting the values.
pub const NOT_KEPT: &str = "(not kept)";

const REPLACED: &str = "(another value)";

/// False for the cluster's own keys and join tokens, which most users may not even know of.
pub(crate) fn is_recorded(object: &Object) -> bool {
    !matches!(object, Object::Secret(secret) if skep_access::is_cluster_key(secret))
}

/// The object as JSON.
pub(crate) fn document(object: &Object) -> String {
    previous_document(object, object)
}

/// An object's previous version as JSON. In a Secret, values that `next` replaces get a placeholder of their own, so that a
/// diff names their keys.
pub(crate) fn previous_document(object: &Object, next: &Object) -> String {
    let json = match (object, next) {
        (Object::Secret(secret), Object::Secret(next)) => redacted(secret, next).to_json(),
        _ => object.to_json(),
    };
    String::from_utf8(json).expect("JSON is UTF-8")
}

fn redacted(secret: &Secret, next: &Secret) -> Object {
    let mut secret = secret.clone();
    secret.data = hidden(secret.data, |key| next.data.get(key));
    secret.string_data = hidden(secret.string_data, |key| next.string_data.get(key));
    secret.metadata.annotations = hidden(secret.metadata.annotations, |key| {
        next.metadata.annotations.get(key)
    });
    secret.into()
}

fn hidden<'a, M>(values: M, next: impl Fn(&str) -> Option<&'a String>) -> M
where
    M: IntoIterator<Item = (String, String)> + FromIterator<(String, String)>,
{
    let hide = |(key, value): (String, String)| {
        let replaced = next(&key).is_some_and(|next| *next != value);
        (key, if replaced { REPLACED } else { NOT_KEPT }.to_owned())
    };
    values.into_iter().map(hide).collect()
}
