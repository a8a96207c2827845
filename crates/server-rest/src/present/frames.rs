//! Encodes the events of watches, each change once for all watchers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use bytes::Bytes;
use serde_json::json;
use skep_api::Object;
use skep_sys::Locked;

use super::{Item, Presenter};
use crate::{
    ApiError, Change, ChangeType, Result,
    media::{Encoding, Form},
    mime, protobuf,
};

const CACHED_BYTES_MAX: usize = 2 << 20;

/// The encoded events of the latest changes.
#[derive(Debug, Default)]
pub struct FrameCache(Mutex<Frames>);

/// A revision is one change of one object. The text is the API version.
type Key = (u64, ChangeType, Encoding, Arc<str>);

#[derive(Debug, Default)]
struct Frames {
    by_revision: BTreeMap<Key, Bytes>,
    bytes: usize,
}

impl FrameCache {
    fn get_or_encode(&self, key: Key, encode: impl FnOnce() -> Result<Bytes>) -> Result<Bytes> {
        if let Some(frame) = self.lock().by_revision.get(&key) {
            return Ok(frame.clone());
        }
        let frame = encode()?;
        let mut frames = self.lock();
        let replaced = frames.by_revision.insert(key, frame.clone());
        frames.bytes = frames.bytes + frame.len() - replaced.map_or(0, |replaced| replaced.len());
        while frames.bytes > CACHED_BYTES_MAX
            && let Some((_, oldest)) = frames.by_revision.pop_first()
        {
            frames.bytes -= oldest.len();
        }
        Ok(frame)
    }

    fn lock(&self) -> MutexGuard<'_, Frames> {
        self.0.locked()
    }
}

impl Presenter {
    pub(crate) fn watch_media_type(&self) -> &'static str {
        match self.encoding {
            Encoding::Protobuf => protobuf::WATCH_MEDIA_TYPE,
            _ => mime::JSON,
        }
    }

    pub(crate) fn change_frame(&self, change: &Change) -> Result<Bytes> {
        let encode = || self.object_frame(change.r#type, &change.object());
        // Rows contain ages, and cached frames have all fields.
        if matches!(self.form, Form::Table(_)) || self.hides_extensions {
            return encode();
        }
        let key = (
            change.revision,
            change.r#type,
            self.encoding,
            self.api_version.clone(),
        );
        self.backend.frames().get_or_encode(key, encode)
    }

    pub(crate) fn object_frame(&self, r#type: ChangeType, object: &Object) -> Result<Bytes> {
        let name = match r#type {
            ChangeType::Added => "ADDED",
            ChangeType::Modified => "MODIFIED",
            ChangeType::Deleted => "DELETED",
        };
        Ok(self.frame(name, &self.encode(&self.single(&self.backend.view(), object))?))
    }

    pub(crate) fn bookmark_frame(&self, revision: u64, ends_initial_events: bool) -> Result<Bytes> {
        let mut metadata = json!({"resourceVersion": revision.to_string()});
        if ends_initial_events {
            metadata["annotations"] = json!({"k8s.io/initial-events-end": "true"});
        }
        let object = match &self.table {
            Some(table) if ends_initial_events => self.bookmark_table(table, &metadata),
            _ => json!({"apiVersion": *self.api_version, "kind": self.kind, "metadata": metadata}),
        };
        Ok(self.frame("BOOKMARK", &self.encode(&Item::Value(object))?))
    }

    pub(crate) fn error_frame(&self, error: &ApiError) -> Result<Bytes> {
        let status = Item::Value(error.to_value());
        let encoded = match self.encoding {
            Encoding::Protobuf => protobuf::encode("v1", "Status", &status)?,
            _ => status.to_json(),
        };
        Ok(self.frame("ERROR", &encoded))
    }

    fn frame(&self, r#type: &str, object: &[u8]) -> Bytes {
        match self.encoding {
            Encoding::Protobuf => protobuf::watch_event(r#type, object).into(),
            _ => [
                br#"{"type":""#,
                r#type.as_bytes(),
                br#"","object":"#,
                object,
                b"}\n",
            ]
            .concat()
            .into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_frames_are_kept_within_the_limit() {
        let cache = FrameCache::default();
        let key = |revision| (revision, ChangeType::Added, Encoding::Json, "v1".into());
        for revision in 1..=3 {
            let encode = || Ok(vec![0; CACHED_BYTES_MAX / 2].into());
            cache.get_or_encode(key(revision), encode).unwrap();
        }
        let is_cached = |revision| {
            cache
                .get_or_encode(key(revision), || Err(ApiError::internal("miss")))
                .is_ok()
        };
        assert_eq!([1, 2, 3].map(is_cached), [false, true, true]);
    }
}
