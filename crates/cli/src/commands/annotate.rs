//! `skep annotate`: as `skep label`, for annotations.

use std::process::ExitCode;

use skep_client::Context;

use super::label::{self, Field, LabelArgs};

/// Adds, changes and removes annotations.
///
/// # Errors
/// As [`label::run`].
pub(crate) async fn run(args: LabelArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    label::run(args, Field::Annotations, ctx).await
}
