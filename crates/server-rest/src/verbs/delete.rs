//! Delete, delete-collection and eviction.

use std::sync::Arc;

use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use skep_api::Kind;
use skep_proto::request::{Delete, DeleteCollection, DeleteOptions, Deleted, Evict, Propagation};

use super::{converted, input, read, success};
use crate::{
    Page, Paging, Response, Result, body,
    call::Call,
    present::Presenter,
    query::{choose, refuse},
    response,
};

/// Generated clients expect the deleted object for these kinds, and a `Status` for the others.
const RETURNED: [Kind; 16] = [
    Kind::CSIDriver,
    Kind::CSINode,
    Kind::DeviceClass,
    Kind::PersistentVolume,
    Kind::PersistentVolumeClaim,
    Kind::Pod,
    Kind::PodTemplate,
    Kind::ResourceClaim,
    Kind::ResourceClaimTemplate,
    Kind::ResourceQuota,
    Kind::ResourceSlice,
    Kind::Service,
    Kind::ServiceAccount,
    Kind::StorageClass,
    Kind::VolumeAttachment,
    Kind::VolumeAttributesClass,
];

const POLICIES: [(&str, Propagation); 3] = [
    ("Background", Propagation::Background),
    ("Foreground", Propagation::Foreground),
    ("Orphan", Propagation::Orphan),
];

/// Kubernetes' `DeleteOptions`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a mapping")]
struct Stated {
    grace_period_seconds: Option<i64>,
    propagation_policy: Option<String>,
    orphan_dependents: Option<bool>,
    preconditions: Option<Preconditions>,
    dry_run: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a mapping")]
struct Preconditions {
    uid: Option<String>,
    resource_version: Option<String>,
}

pub(crate) async fn delete(call: &Call, kind: Kind) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let request = Delete {
        kind,
        key: call.key.clone(),
        options: options(call, &optional_body(call)?)?,
    };
    let mut deleted = call.backend.delete(request).await?;
    let response = if deleted.gone && !RETURNED.contains(&kind) {
        let resource = &call.resource;
        let meta = deleted.object.meta();
        let mut details = json!({"name": meta.name, "uid": meta.uid, "kind": resource.plural});
        if !resource.group.is_empty() {
            details["group"] = resource.group.into();
        }
        success(StatusCode::OK, &details)
    } else {
        // Kubernetes marks an object as deleted only if it stays for a while, as a pod does.
        if deleted.gone && kind != Kind::Pod {
            let meta = Arc::make_mut(&mut deleted.object).meta_mut();
            meta.generation = (meta.generation - 1).max(1);
            meta.deletion_timestamp = None;
            meta.deletion_grace_period_seconds = None;
        }
        converted::object(call, &mut deleted.object).await?;
        presenter.object(StatusCode::OK, &deleted.object)?
    };
    Ok(response::warn(response, &deleted.warnings))
}

pub(crate) async fn delete_collection(call: &Call, kind: Kind) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let paging = read::paging(&call.query, None)?;
    let request = DeleteCollection {
        kind,
        namespace: call.key.namespace.clone(),
        label_selector: call.query.text("labelSelector").to_owned(),
        field_selector: call.fields.clone(),
        options: options(call, &optional_body(call)?)?,
    };
    let is_paged = paging.limit > 0 || !paging.token.is_empty();
    // The backend refuses a deletion in all namespaces.
    let is_confined = !kind.namespaced() || !request.namespace.is_empty();
    let (deleted, next) = if is_confined && (is_paged || call.selects_after_conversion()) {
        delete_listed(call, kind, paging, &request.options).await?
    } else {
        (call.backend.delete_collection(request).await?, String::new())
    };
    let (mut objects, warnings): (Vec<_>, Vec<_>) =
        deleted.into_iter().map(|one| (one.object, one.warnings)).unzip();
    converted::objects(call, &mut objects).await?;
    let state = call.backend.view();
    let page = Page {
        objects,
        revision: state.revision(),
        next,
        ..Page::default()
    };
    Ok(response::warn(
        presenter.list(state, page).await?,
        &warnings.concat(),
    ))
}

/// Deletes the objects of one page of the list, and returns the token of the next.
async fn delete_listed(
    call: &Call,
    kind: Kind,
    paging: Paging<'_>,
    options: &DeleteOptions,
) -> Result<(Vec<Deleted>, String)> {
    let state = call.backend.read().await?;
    let mut page = call.backend.list(&state, call.selection(), paging)?;
    converted::objects(call, &mut page.objects).await?;
    let mut deleted = Vec::new();
    for object in page.objects {
        let key = object.key();
        let options = options.clone();
        match call.backend.delete(Delete { kind, key, options }).await {
            Err(error) if error.code == StatusCode::NOT_FOUND => {}
            other => deleted.push(other?),
        }
    }
    Ok((deleted, page.next))
}

pub(crate) async fn evict(call: &Call) -> Result<Response> {
    let options = options(call, &input::document(call)?.0["deleteOptions"])?;
    let evicted = call
        .backend
        .evict(Evict {
            pod: call.key.clone(),
            start_first: false,
            options,
        })
        .await?;
    Ok(response::warn(
        success(StatusCode::CREATED, &json!({})),
        &evicted.warnings,
    ))
}

fn optional_body(call: &Call) -> Result<Value> {
    if call.body.is_empty() {
        return Ok(Value::Null);
    }
    Ok(input::decode(call, body::encoding(&call.head.headers)?)?.0)
}

/// Options that the document lacks are taken from the query.
fn options(call: &Call, document: &Value) -> Result<DeleteOptions> {
    let stated = Option::<Stated>::deserialize(document)
        .map_err(|error| refuse("DeleteOptions", &error.to_string()))?;
    let stated = stated.unwrap_or_default();
    let mut dry_run = input::dry_run(call)?;
    for word in stated.dry_run.iter().flatten() {
        dry_run |= choose("dryRun", word, &[("All", ())])?.is_some();
    }
    let grace_seconds = stated
        .grace_period_seconds
        .or(call.query.parsed("gracePeriodSeconds", "a whole number")?);
    let propagation = propagation(call, &stated)?;
    let preconditions = stated.preconditions.unwrap_or_default();
    Ok(DeleteOptions {
        // Kubernetes reads a negative period as one second.
        grace_seconds: grace_seconds.map(|seconds| if seconds < 0 { 1 } else { seconds }),
        propagation,
        uid: preconditions.uid.unwrap_or_default(),
        resource_version: preconditions.resource_version.unwrap_or_default(),
        dry_run,
        ..DeleteOptions::default()
    })
}

fn propagation(call: &Call, stated: &Stated) -> Result<Propagation> {
    let policy = stated
        .propagation_policy
        .as_deref()
        .unwrap_or(call.query.text("propagationPolicy"));
    let orphan = stated
        .orphan_dependents
        .or(call.query.boolean("orphanDependents"));
    match (choose("propagationPolicy", policy, &POLICIES)?, orphan) {
        (Some(_), Some(_)) => Err(refuse(
            "orphanDependents",
            "cannot be combined with propagationPolicy",
        )),
        (None, Some(true)) => Ok(Propagation::Orphan),
        // kubectl, Helm and the dashboard state a policy.
        (None, None) if call.resource.stored_kind() == Some(Kind::ReplicationController) => {
            Ok(Propagation::Orphan)
        }
        (policy, _) => Ok(policy.unwrap_or_default()),
    }
}
