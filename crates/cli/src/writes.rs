//! Options of writing commands: dry runs, validation, request ids, warnings.

use std::fmt;

use clap::{Args, ValueEnum};
use serde_json::{Map, Value};
use skep_api::convert::{proto_from_value, struct_from_value, value_from_struct};
use skep_proto::{
    CreateRequest, DeleteRequest, PatchRequest, Validation, WriteOptions, WriteResponse, WriteResult,
    patch_request,
};

use crate::{args::ResourceId, context::Context, errors};

/// The annotation with the cause of a change.
pub(crate) const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";

/// The name that the server records as the writer.
pub(crate) const FIELD_MANAGER: &str = "skep";

/// `--dry-run`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct DryRunArgs {
    /// Write nothing: client only prints the object, server does everything except the write
    #[arg(long, value_enum, default_value_t, num_args = 0..=1, require_equals = true, default_missing_value = "client")]
    pub(crate) dry_run: DryRun,
}

/// The mode of `--dry-run`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum DryRun {
    /// Write normally.
    #[default]
    None,
    /// Send no write.
    Client,
    /// The server does everything except the write.
    Server,
}

/// The suffix of messages.
impl fmt::Display for DryRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "",
            Self::Client => " (dry run)",
            Self::Server => " (server dry run)",
        })
    }
}

/// `--record`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct RecordArgs {
    /// Record this command line as the cause of the change, for `skep rollout history`
    #[arg(long)]
    pub(crate) record: bool,
}

impl RecordArgs {
    /// Adds the command line to the object's annotations, if requested.
    pub(crate) fn note(self, document: &mut Value) {
        let metadata = document.get_mut("metadata").and_then(Value::as_object_mut);
        let Some(metadata) = metadata.filter(|_| self.record) else {
            return;
        };
        let words: Vec<String> = std::env::args().skip(1).collect();
        let annotations = metadata
            .entry("annotations")
            .or_insert_with(|| Value::Object(Map::new()));
        if let Some(annotations) = annotations.as_object_mut() {
            annotations.insert(
                CHANGE_CAUSE.to_owned(),
                format!("skep {}", words.join(" ")).into(),
            );
        }
    }
}

/// `--validate`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct ValidateArgs {
    /// How to treat fields that skep does not know or does not implement
    #[arg(long, value_enum, default_value_t, num_args = 0..=1, require_equals = true, default_missing_value = "strict")]
    pub(crate) validate: Validate,
}

/// How to treat fields that skep does not know or does not implement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Validate {
    /// Refuse them.
    #[default]
    #[value(alias = "true")]
    Strict,
    /// Drop them with a warning.
    Warn,
    /// Drop them silently.
    #[value(alias = "false")]
    Ignore,
}

impl From<Validate> for Validation {
    fn from(validate: Validate) -> Self {
        match validate {
            Validate::Strict => Self::Strict,
            Validate::Warn => Self::Warn,
            Validate::Ignore => Self::Ignore,
        }
    }
}

/// Options of a write, with a new request id.
pub(crate) fn write_options(validate: Validate, dry_run: DryRun) -> WriteOptions {
    WriteOptions {
        validation: Validation::from(validate).into(),
        dry_run: dry_run != DryRun::None,
        request_id: request_id(),
        field_manager: FIELD_MANAGER.to_owned(),
    }
}

/// A new request id: 32 hexadecimal digits.
pub(crate) fn request_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// The result of a write.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    /// The object after the write.
    pub(crate) object: Value,
    /// What the write did.
    pub(crate) result: WriteResult,
}

impl Written {
    /// Converts a response and prints its warnings.
    pub(crate) fn from_response(response: WriteResponse) -> Self {
        for warning in &response.warnings {
            eprintln!("Warning: {warning}");
        }
        let result = response.result();
        Self {
            object: value_from_struct(response.object.unwrap_or_default()),
            result,
        }
    }

    /// The object's id; a generated name is only known from the response.
    pub(crate) fn id_or(&self, asked: &ResourceId) -> ResourceId {
        ResourceId::of_document(&self.object)
            .filter(|id| !id.name.is_empty())
            .unwrap_or_else(|| asked.clone())
    }
}

/// Creates an object.
///
/// # Errors
/// The server's error.
pub(crate) async fn create(ctx: &Context, document: Value, options: WriteOptions) -> anyhow::Result<Written> {
    let request = CreateRequest {
        object: struct_from_value(document),
        options: Some(options),
    };
    Ok(Written::from_response(
        ctx.client().await?.create(request).await?.into_inner(),
    ))
}

/// Patches an object.
///
/// # Errors
/// The server's error.
pub(crate) async fn patch(
    ctx: &Context,
    id: &ResourceId,
    patch_type: patch_request::Type,
    patch: Value,
    dry_run: DryRun,
) -> anyhow::Result<Written> {
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_type.into(),
        patch: Some(proto_from_value(patch)),
        options: Some(write_options(Validate::Strict, dry_run)),
        ..PatchRequest::default()
    };
    Ok(Written::from_response(
        ctx.client().await?.patch(request).await?.into_inner(),
    ))
}

/// Deletes an object, unless it is gone already.
///
/// # Errors
/// Other errors of the server.
pub(crate) async fn delete_if_present(ctx: &Context, request: DeleteRequest) -> anyhow::Result<()> {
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
