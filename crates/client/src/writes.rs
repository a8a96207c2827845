//! Creates, patches and deletes objects, with request ids and warnings.

use serde_json::Value;
use skep_api::convert::{proto_from_value, struct_from_value, value_from_struct};
use skep_proto::{
    CreateRequest, DeleteRequest, PatchRequest, Validation, WriteOptions, WriteResponse, WriteResult,
    patch_request,
};

use crate::{Context, ResourceId, errors};

/// The name that the server records as the writer.
pub const FIELD_MANAGER: &str = "skep";

/// Options of a write, with a new request id.
pub fn write_options(validation: impl Into<Validation>, dry_run: impl Into<bool>) -> WriteOptions {
    WriteOptions {
        validation: i32::from(validation.into()),
        dry_run: dry_run.into(),
        request_id: request_id(),
        field_manager: FIELD_MANAGER.to_owned(),
        ..WriteOptions::default()
    }
}

/// A new request id: 32 hexadecimal digits.
pub fn request_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// The result of a write.
#[derive(Clone, Debug)]
pub struct Written {
    /// The object after the write.
    pub object: Value,
    /// The effect of the write.
    pub result: WriteResult,
}

impl Written {
    /// Converts a response and reports its warnings.
    pub fn from_response(ctx: &Context, response: WriteResponse) -> Self {
        for warning in &response.warnings {
            ctx.warn_once(warning);
        }
        let result = response.result();
        Self {
            object: value_from_struct(response.object.unwrap_or_default()),
            result,
        }
    }

    /// The object's id; a generated name is only known from the response.
    pub fn id_or(&self, requested: &ResourceId) -> ResourceId {
        ResourceId::of_document(&self.object)
            .filter(|id| !id.name.is_empty())
            .unwrap_or_else(|| requested.clone())
    }
}

/// Creates an object.
///
/// # Errors
/// The server's error.
pub async fn create(ctx: &Context, document: Value, options: WriteOptions) -> anyhow::Result<Written> {
    let request = CreateRequest {
        object: struct_from_value(document),
        options: Some(options),
        ..CreateRequest::default()
    };
    Ok(Written::from_response(
        ctx,
        ctx.client().await?.create(request).await?.into_inner(),
    ))
}

/// Patches an object.
///
/// # Errors
/// The server's error.
pub async fn patch(
    ctx: &Context,
    id: &ResourceId,
    patch_type: patch_request::Type,
    patch: Value,
    dry_run: impl Into<bool>,
) -> anyhow::Result<Written> {
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_type.into(),
        patch: Some(proto_from_value(patch)),
        options: Some(write_options(Validation::Strict, dry_run)),
        ..PatchRequest::default()
    };
    Ok(Written::from_response(
        ctx,
        ctx.client().await?.patch(request).await?.into_inner(),
    ))
}

/// The request to delete an object in the background, with a new request id.
pub fn deletion(id: &ResourceId) -> DeleteRequest {
    DeleteRequest {
        r#ref: Some(id.to_ref()),
        request_id: request_id(),
        ..DeleteRequest::default()
    }
}

/// Deletes an object, unless it is gone already.
///
/// # Errors
/// Other errors of the server.
pub async fn delete_if_present(ctx: &Context, request: DeleteRequest) -> anyhow::Result<()> {
    match ctx
        .client()
        .await?
        .delete(request)
        .await
        .map_err(anyhow::Error::from)
    {
        Err(error) if !errors::is_not_found(&error) => Err(error),
        _ => Ok(()),
    }
}
