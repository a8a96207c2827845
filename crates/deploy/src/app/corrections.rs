//! [`Corrections`]: the drift that applying a release again leaves, and that a patch undoes. That is the fields that people have added,
//! and the changes of namespaces, claims, volumes and definitions.

use serde_json::{Value, json};
use skep_api::{ApplicationRelease, Kind, convert::proto_from_value, merge::last_applied};
use skep_client::{
    Header,
    documents::Document,
    errors, reads,
    writes::{Written, write_options},
};
use skep_proto::{PatchRequest, Validation, WriteOptions, WriteResult, patch_request};

use super::{
    Record, additions,
    drift::{Drift, NOT_REAPPLIED, comparable},
    entry,
};
use crate::{authority::RecordRef, marks, release::is_transient, sync_order};

/// Not that of `skep patch`, whose fields count as additions.
const FIELD_MANAGER: &str = "skep-self-heal";

pub(super) struct Corrections<'a> {
    pub record: Record<'a>,
    pub release: &'a ApplicationRelease,
    /// See [`super::Content::forbids_additions`].
    pub forbids_additions: bool,
    /// The records that say so.
    pub records: Vec<RecordRef>,
}

impl Corrections<'_> {
    /// Patches one object, and returns the change. A change that the server refuses is no drift: nothing could undo it.
    pub(super) async fn patch(&self, document: &Document, dry_run: bool) -> anyhow::Result<Option<Drift>> {
        if !self.concerns(document) {
            return Ok(None);
        }
        match self.try_patch(document, dry_run).await {
            Err(error) if is_transient(&error) => Err(error),
            Err(error) if !dry_run && !errors::is_not_found(&error) => {
                self.record.ctx.warn(format_args!(
                    "{} is not restored: {}",
                    document.id,
                    errors::one_line(&error)
                ));
                Ok(None)
            }
            result => Ok(result.unwrap_or_default()),
        }
    }

    /// True if [`Self::patch`] would send a patch.
    pub(super) async fn is_needed(&self, document: &Document) -> anyhow::Result<bool> {
        if !self.concerns(document) {
            return Ok(false);
        }
        match self.try_patch(document, true).await {
            Err(error) if is_transient(&error) => Err(error),
            Err(error) => Ok(!errors::is_not_found(&error)),
            Ok(drift) => Ok(drift.is_some()),
        }
    }

    fn concerns(&self, document: &Document) -> bool {
        (self.forbids_additions || NOT_REAPPLIED.contains(&document.id.kind))
            && !sync_order::is_applied_once(&document.value)
    }

    async fn try_patch(&self, document: &Document, dry_run: bool) -> anyhow::Result<Option<Drift>> {
        let ctx = self.record.ctx;
        let live = reads::with_managed_fields(ctx, document.id.kind, &document.value).await?;
        let wanted = self.corrected(document, &live);
        if wanted == live
            || marks::against_update(&document.value, &live).is_some()
            || Header::of(&live).is_deleting()
        {
            return Ok(None);
        }
        let request = PatchRequest {
            r#ref: Some(document.id.to_ref()),
            r#type: patch_request::Type::Merge.into(),
            patch: Some(proto_from_value(merge_patch_between(&live, &wanted))),
            options: Some(WriteOptions {
                field_manager: FIELD_MANAGER.to_owned(),
                ..write_options(Validation::Ignore, dry_run)
            }),
            ..PatchRequest::default()
        };
        let written = Written::from_response(ctx, ctx.client().await?.patch(request).await?.into_inner());
        let before = comparable(live);
        let after = comparable(written.object);
        Ok((written.result != WriteResult::Unchanged && before != after)
            .then_some(Drift::Changed(before, after)))
    }

    fn corrected(&self, Document { id, value, .. }: &Document, live: &Value) -> Value {
        let mut wanted = live.clone();
        let is_shared = self.record.sharer(&entry(id)).is_some();
        if self.forbids_additions {
            additions::remove(id.kind, &mut wanted, value);
        }
        if NOT_REAPPLIED.contains(&id.kind) {
            restore_metadata(&mut wanted, value, is_shared);
        }
        let field = match id.kind {
            // A rollback leaves the later schema, whose fields objects may have.
            Kind::CustomResourceDefinition if !is_shared && !self.release.is_rollback() => "versions",
            // Going back to `Delete` could erase a volume that somebody is saving.
            Kind::PersistentVolume if value["spec"]["persistentVolumeReclaimPolicy"] == "Retain" => {
                "persistentVolumeReclaimPolicy"
            }
            _ => return wanted,
        };
        wanted["spec"][field] = value["spec"][field].clone();
        wanted
    }
}

/// Sets the stated labels and annotations. Where two applications disagree on a shared object, the last release wins.
fn restore_metadata(live: &mut Value, manifest: &Value, is_shared: bool) {
    let applied = last_applied::of(live).filter(|_| is_shared).unwrap_or_default();
    for map in ["labels", "annotations"] {
        for (key, stated) in manifest["metadata"][map].as_object().into_iter().flatten() {
            let present = &live["metadata"][map][key];
            let is_of_other = !present.is_null() && *present == applied["metadata"][map][key];
            // Moving a volume rewrites these.
            let is_of_cluster = manifest["kind"] != "Namespace"
                && additions::is_operational_key(key)
                && !marks::is_protective(key);
            if !is_of_other && !is_of_cluster {
                live["metadata"][map][key] = stated.clone();
            }
        }
    }
}

/// The JSON merge patch that leads from one document to the other.
fn merge_patch_between(before: &Value, after: &Value) -> Value {
    let (Some(old), Some(new)) = (before.as_object(), after.as_object()) else {
        return after.clone();
    };
    let mut patch = json!({});
    for name in old
        .keys()
        .chain(new.keys().filter(|name| !old.contains_key(*name)))
    {
        if before[name] != after[name] {
            patch[name] = merge_patch_between(&before[name], &after[name]);
        }
    }
    patch
}
