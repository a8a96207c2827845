//! The writing calls of `skep.v1.Cluster`: each authorizes its request and translates it.

use std::sync::Arc;

use skep_access::{Attributes, Caller};
use skep_api::{Kind, Object, ObjectKey, convert, default};
use skep_proto::{
    ApplyRequest, CreateRequest, DeleteRequest, DeleteResponse, Encoding, EvictRequest, EvictResponse,
    ObjectRef, PatchRequest, UpdateRequest, WriteResponse, WriteResult,
    patch_request::Type,
    request::{Delete, DeleteOptions, Evict, PatchType, Subresource, Target, WriteOptions, Written},
};
use skep_server_rest::protobuf::restore_extensions;

use super::sent;
use crate::{
    failure::Failure,
    read::{self, Budget, Document},
    replica::Replica,
    write::{self, Edit, Editor, Writer, options, target_of, three_way_options},
};

const WARNINGS_BYTES_MAX: usize = 256 << 10;

pub(super) async fn apply(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: ApplyRequest,
) -> Result<WriteResponse, Failure> {
    let encoding = encoding(request.options.as_ref(), !request.object_json.is_empty());
    let manifest = sent::object(request.object, &request.object_json)?;
    let target = target_of(&writer.replica, &manifest).await?;
    let (edit, options) = match (request.server_side, request.force_conflicts) {
        (true, force) => (
            Edit::Patch(PatchType::Apply { force }, manifest),
            options(request.options),
        ),
        (false, false) => (Edit::ThreeWay(manifest), three_way_options(request.options)),
        (false, true) => return Err(Failure::BadRequest("forceConflicts: needs serverSide".to_owned())),
    };
    write(writer, caller, &target, edit, options, encoding)
        .await
        .map_err(|mut failure| {
            // kubectl adds such advice by itself.
            if let Failure::ApplyConflict(_, _, message, _) = &mut failure {
                message.push_str(
                    "\nLeave these fields out of the manifest, or take them over with --force-conflicts.",
                );
            }
            failure
        })
}

pub(super) async fn create(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: CreateRequest,
) -> Result<WriteResponse, Failure> {
    let encoding = encoding(request.options.as_ref(), !request.object_json.is_empty());
    let document = sent::object(request.object, &request.object_json)?;
    let target = target_of(&writer.replica, &document).await?;
    write(
        writer,
        caller,
        &target,
        Edit::Create(document),
        options(request.options),
        encoding,
    )
    .await
}

pub(super) async fn update(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: UpdateRequest,
) -> Result<WriteResponse, Failure> {
    let encoding = encoding(request.options.as_ref(), !request.object_json.is_empty());
    let document = sent::object(request.object, &request.object_json)?;
    let target = target_of(&writer.replica, &document).await?;
    write(
        writer,
        caller,
        &target,
        Edit::Replace(document),
        options(request.options),
        encoding,
    )
    .await
}

pub(super) async fn patch(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: PatchRequest,
) -> Result<WriteResponse, Failure> {
    let (kind, key) = resolve(&writer.replica, request.r#ref.as_ref()).await?;
    let target = Target {
        subresource: subresource(&request.subresource)?,
        ..Target::new(kind, key)
    };
    let r#type = match request.r#type() {
        Type::Unspecified | Type::StrategicMerge => PatchType::Strategic,
        Type::Merge => PatchType::Merge,
        Type::Json => PatchType::Json,
    };
    let encoding = encoding(request.options.as_ref(), !request.patch_json.is_empty());
    let patch = sent::one_of(
        "patch",
        request.patch.map(convert::value_from_proto),
        &request.patch_json,
    )?;
    write(
        writer,
        caller,
        &target,
        Edit::Patch(r#type, patch),
        options(request.options),
        encoding,
    )
    .await
}

pub(super) async fn delete(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: DeleteRequest,
) -> Result<DeleteResponse, Failure> {
    let (kind, key) = resolve(&writer.replica, request.r#ref.as_ref()).await?;
    writer
        .authorizer
        .authorize(caller, &Attributes::object("delete", kind, &key))?;
    let encoding = request.encoding();
    let options = DeleteOptions {
        propagation: request.propagation(),
        grace_seconds: request.grace_period_seconds,
        uid: request.uid,
        resource_version: request.resource_version,
        dry_run: request.dry_run,
        request_id: request.request_id,
    };
    let deleted = write::delete(writer, caller, Delete { kind, key, options }).await?;
    let Document { object, json } = visible(&writer.replica, caller, &deleted.object, encoding);
    Ok(DeleteResponse {
        object,
        object_json: json,
        gone: deleted.gone,
    })
}

pub(super) async fn evict(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: EvictRequest,
) -> Result<EvictResponse, Failure> {
    let pod = match request.namespace.as_str() {
        "" => ObjectKey::new(default::NAMESPACE, &request.pod),
        namespace => ObjectKey::new(namespace, &request.pod),
    };
    writer.authorizer.authorize(
        caller,
        &Attributes::object("create", Kind::Pod, &pod).subresource("eviction"),
    )?;
    let encoding = request.encoding();
    let options = DeleteOptions {
        grace_seconds: request.grace_period_seconds,
        uid: request.uid,
        resource_version: request.resource_version,
        dry_run: request.dry_run,
        request_id: request.request_id,
        ..DeleteOptions::default()
    };
    let evicted = write::evict(
        writer,
        caller,
        Evict {
            pod,
            start_first: request.start_first,
            options,
        },
    )
    .await?;
    let Document { object, json } = visible(&writer.replica, caller, &evicted.object, encoding);
    Ok(EvictResponse {
        object,
        object_json: json,
        gone: evicted.gone,
    })
}

async fn write(
    writer: &Arc<Writer>,
    caller: &Caller,
    target: &Target,
    mut edit: Edit,
    options: WriteOptions,
    encoding: Encoding,
) -> Result<WriteResponse, Failure> {
    let Target {
        kind,
        key,
        subresource,
        ..
    } = target;
    let (attributes, body) = match &edit {
        // As over REST, `resourceNames` do not permit a creation.
        Edit::Create(body) => (Attributes::collection("create", *kind, &key.namespace), body),
        Edit::Replace(body) => (Attributes::object("update", *kind, key), body),
        Edit::Patch(_, body) | Edit::ThreeWay(body) => (Attributes::object("patch", *kind, key), body),
    };
    writer.authorizer.authorize(
        caller,
        &attributes.subresource(subresource.map_or("", Subresource::as_str)),
    )?;
    sent::check_keys(body)?;
    caller.record_request(|| body.clone());
    if let (Edit::Replace(document), Encoding::KubernetesJson) = (&mut edit, encoding)
        && let Some(stored) = writer.replica.read(false).await?.object(*kind, key)
    {
        restore_extensions(document, &stored.to_value());
    }
    let written = Editor::new(writer, caller, options)?.write(target, &edit).await?;
    caller.record_response(|| written.object.to_value());
    let Written {
        object,
        result,
        warnings,
    } = written;
    let document = match subresource {
        Some(Subresource::Scale) => visible(&writer.replica, caller, &object, encoding),
        _ => Document::of(&object, encoding),
    };
    Ok(response(document, result, warnings))
}

/// The encoding of the answer to a write.
pub(super) fn encoding(options: Option<&skep_proto::WriteOptions>, has_json: bool) -> Encoding {
    match options.map_or_default(skep_proto::WriteOptions::encoding) {
        Encoding::Unspecified if has_json => Encoding::Json,
        stated => stated,
    }
}

pub(super) fn response(document: Document, result: WriteResult, mut warnings: Vec<String>) -> WriteResponse {
    let omitted = Budget::new(WARNINGS_BYTES_MAX).keep(&mut warnings);
    warnings.extend((omitted > 0).then(|| more_warnings(omitted as usize)));
    WriteResponse {
        object: document.object,
        object_json: document.json,
        result: result.into(),
        warnings,
    }
}

pub(super) fn more_warnings(count: usize) -> String {
    format!("{count} more warnings do not fit into the answer")
}

/// The permission to scale, evict or delete an object is not the permission to read it.
fn visible(replica: &Replica, caller: &Caller, object: &Object, encoding: Encoding) -> Document {
    let get = Attributes::object("get", object.kind(), &object.key());
    if skep_access::allows(&replica.view(), &caller.user, &get) {
        Document::of(object, encoding)
    } else {
        Document::identity(object, encoding)
    }
}

async fn resolve(replica: &Replica, reference: Option<&ObjectRef>) -> Result<(Kind, ObjectKey), Failure> {
    match read::resolve(&replica.view(), reference) {
        Ok(resolved) => Ok(resolved),
        // Another server may just have added the kind.
        Err(_) => read::resolve(&replica.read(false).await?, reference),
    }
}

fn subresource(name: &str) -> Result<Option<Subresource>, Failure> {
    match Subresource::from_name(name) {
        None if !name.is_empty() => Err(Failure::BadRequest(format!(
            "subresource: `{name}` is not known, write scale, status, ephemeralcontainers, resize, finalize, approval or nothing"
        ))),
        subresource => Ok(subresource),
    }
}
