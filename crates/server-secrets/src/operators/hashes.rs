//! The hashes by which External Secrets Operator knows that an ExternalSecret and its Secret are up to date. Without them, it
//! generates every password anew when it takes over.
//!
//! Each is the SHA3-224 of a value as Go prints it with `%+v`.

use sha3::{Digest, Sha3_224};
use skep_api::{ObjectMeta, Secret, StringMap, marks::STORED_VERSION};

use crate::hex;

pub(super) const MANAGED: &str = "reconcile.external-secrets.io/managed";
pub(super) const DATA_HASH: &str = "reconcile.external-secrets.io/data-hash";

/// The value of [`DATA_HASH`].
pub(super) fn of_data(secret: &Secret) -> String {
    let entries = secret.data.keys().map(|key| {
        let bytes = secret.bytes(key).unwrap_or_default();
        format!(
            "{key}:[{}]",
            Vec::from_iter(bytes.iter().map(u8::to_string)).join(" ")
        )
    });
    hash(&format!("map[{}]", Vec::from_iter(entries).join(" ")))
}

/// The value of `status.syncedResourceVersion`.
pub(super) fn of_version(meta: &ObjectMeta) -> String {
    let print = |map: &StringMap| {
        let shown = map.iter().filter(|(key, _)| *key != STORED_VERSION);
        Vec::from_iter(shown.map(|(key, value)| format!("{key}:{value}"))).join(" ")
    };
    let text = format!(
        "{{annotations:map[{}] labels:map[{}]}}",
        print(&meta.annotations),
        print(&meta.labels)
    );
    format!("{}-{}", meta.generation, hash(&text))
}

fn hash(text: &str) -> String {
    hex::encode(&Sha3_224::digest(text))
}
