//! How a live object differs from the document of its release.

use serde_json::Value;
use skep_api::{Kind, Secret, convert::struct_from_value};
use skep_client::{Context, discovery, documents::Document, reads, writes::write_options};
use skep_deploy_plan::{Item, has_run_as};
use skep_proto::{ApplyRequest, Validation, WriteOptions, WriteResult};

use crate::{
    apply::{apply_strictly, send},
    authority::{self, Action, Consent, Intent, RecordRef, with_ownership},
    marks, recreate, sync_order,
};

/// Kinds with data. Applying a release again only creates them, and their drift is patched.
pub(super) const NOT_REAPPLIED: [Kind; 4] = [
    Kind::Namespace,
    Kind::CustomResourceDefinition,
    Kind::PersistentVolumeClaim,
    Kind::PersistentVolume,
];

/// The effect that applying a document would have.
#[derive(Debug)]
pub enum Drift {
    /// Applying would create the object.
    Missing,
    /// Applying would be refused, because of a field that cannot be changed.
    Immutable,
    /// Applying would change the live object, the first, into the second.
    Changed(Value, Value),
}

/// `None` if nothing would change. A missing object gets no dry run, which would fail while its namespace or its definition is missing too.
///
/// # Errors
/// If the server cannot be reached, or refuses the document.
pub async fn drift(ctx: &Context, document: &Document) -> anyhow::Result<Option<Drift>> {
    let id = &document.id;
    if sync_order::is_applied_once(&document.value) {
        return Ok(None);
    }
    let is_served = !id.kind.is_custom() || discovery::kinds(ctx).await?.contains(&id.kind);
    let live = if is_served {
        reads::find(ctx, id).await?
    } else {
        None
    };
    let Some(live) = live else {
        return Ok(Some(Drift::Missing));
    };
    if marks::against_update(&document.value, &live).is_some() {
        return Ok(None);
    }
    let written = match apply_strictly(ctx, document, true).await {
        Err(error) if recreate::is_needed(&error) => {
            let [old, new] = [live, document.value.clone()].map(|object| Item::with_id(id.clone(), object));
            return Ok((!has_run_as(&old, &new)).then_some(Drift::Immutable));
        }
        written => written?,
    };
    let live = comparable(live);
    let merged = comparable(written.object);
    Ok((written.result != WriteResult::Unchanged && live != merged).then_some(Drift::Changed(live, merged)))
}

/// The documents of a release that applying it again would act on. A Job that is gone has ended, and objects that hold data stay as they are.
///
/// # Errors
/// As [`drift`].
pub(super) async fn drifted(
    ctx: &Context,
    documents: Vec<Document>,
) -> anyhow::Result<Vec<(Document, Drift)>> {
    let mut found = Vec::new();
    for document in documents {
        let drift = match document.id.kind {
            kind if NOT_REAPPLIED.contains(&kind) => {
                let live = skep_client::errors::if_permitted(reads::find(ctx, &document.id).await)?;
                matches!(live, Some(None)).then_some(Drift::Missing)
            }
            Kind::Job => drift(ctx, &document)
                .await?
                .filter(|drift| !matches!(drift, Drift::Missing)),
            _ => drift(ctx, &document).await?,
        };
        found.extend(drift.map(|drift| (document, drift)));
    }
    Ok(found)
}

/// Removes the fields that every write changes.
pub fn drop_bookkeeping(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("resourceVersion");
        metadata.remove("managedFields");
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations
                .retain(|key, _| !key.ends_with("/last-applied-configuration") && key != Secret::CHANGED_AT);
            if annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
    }
}

/// Applies the objects of the Helm release `NAMESPACE/NAME` that differ, as Helm 4 would; returns a line for each. An upgrade would run
/// the chart's hooks, and draw its random passwords anew.
pub(crate) async fn heal_chart(
    ctx: &Context,
    chart: &str,
    (documents, records): (Vec<Document>, Vec<RecordRef>),
    consent: Consent,
) -> anyhow::Result<String> {
    let (namespace, release) = chart.split_once('/').unwrap_or_default();
    let mut lines = String::new();
    let drifted = drifted(ctx, documents).await?;
    let owned = |document: &Document| with_ownership(&document.value, namespace, release);
    let intents = drifted
        .iter()
        .map(|(document, _)| Intent::new(Action::Apply, owned(document), namespace));
    authority::check(ctx, consent, &records, &Vec::from_iter(intents)).await?;
    for (document, _) in &drifted {
        let request = ApplyRequest {
            object_json: String::new(),
            object: struct_from_value(owned(document)),
            options: Some(WriteOptions {
                field_manager: "helm".to_owned(),
                ..write_options(Validation::Warn, false)
            }),
            server_side: true,
            force_conflicts: true,
        };
        send(ctx, document, request).await?;
        lines += &format!("{} restored\n", document.id);
    }
    Ok(lines)
}

/// Without the fields in which any two clusters differ.
pub(super) fn comparable(mut object: Value) -> Value {
    let own: [(&str, &[&str]); 4] = [
        ("", &["status"]),
        ("/metadata", &["uid", "generation", "creationTimestamp"]),
        ("/metadata/annotations", &["deployment.kubernetes.io/revision"]),
        ("/spec", &["clusterIP", "clusterIPs"]),
    ];
    for (pointer, names) in own {
        if let Some(Value::Object(fields)) = object.pointer_mut(pointer) {
            fields.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
    drop_bookkeeping(&mut object);
    object
}
