//! Keeps the encoded documents until the served kinds change: kubectl asks for one with every `apply`.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Mutex,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::Bytes;
use sha2::{Digest, Sha256};
use skep_state::State;
use skep_sys::Locked;

#[derive(Clone)]
pub(super) struct Cached {
    /// LZ4: the documents repeat all schemas of the definitions.
    compressed: Bytes,
    pub(super) etag: String,
}

impl Cached {
    pub(super) fn body(&self) -> Bytes {
        let body = lz4_flex::block::decompress_size_prepended(&self.compressed);
        body.expect("it was compressed here").into()
    }
}

struct Cache {
    fingerprint: u64,
    /// By path and media type.
    documents: BTreeMap<(String, &'static str), Cached>,
}

/// Locked while a document is built, so that concurrent requests build it once.
static CACHE: Mutex<Cache> = Mutex::new(Cache {
    fingerprint: 0,
    documents: BTreeMap::new(),
});

pub(super) fn get(
    state: &State,
    path: &str,
    media_type: &'static str,
    build: impl FnOnce() -> Option<Vec<u8>>,
) -> Option<Cached> {
    let key = (path.to_owned(), media_type);
    let fingerprint = fingerprint(state);
    let mut cache = CACHE.locked();
    if cache.fingerprint != fingerprint {
        *cache = Cache {
            fingerprint,
            documents: BTreeMap::new(),
        };
    }
    if let Some(cached) = cache.documents.get(&key) {
        return Some(cached.clone());
    }
    let body = build()?;
    let compressed = Bytes::copy_from_slice(&lz4_flex::block::compress_prepend_size(&body));
    let etag = format!("\"{}\"", URL_SAFE_NO_PAD.encode(Sha256::digest(&body)));
    Some(
        cache
            .documents
            .entry(key)
            .or_insert(Cached { compressed, etag })
            .clone(),
    )
}

/// A hash of all that the documents depend on.
fn fingerprint(state: &State) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.format().hash(&mut hasher);
    for definition in state.catalog().definitions() {
        let metadata = &definition.resource().metadata;
        (&metadata.uid, &metadata.resource_version).hash(&mut hasher);
    }
    hasher.finish()
}
