//! `skep audit`: the running pods that fail a Pod Security Standard.

use std::process::ExitCode;

use clap::Args;
use skep_api::convert::value_from_struct;
use skep_client::Context;
use skep_grpc::pod_security_client::PodSecurityClient;
use skep_proto::PodAuditRequest;

use crate::output::{self, OutputArgs};

/// Arguments of `skep audit`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep audit                               all namespaces
  skep audit -n shop --level baseline --check
  skep audit -o json

Workloads are listed worst first, each with the patch that makes it pass. Nothing is changed.")]
pub(crate) struct AuditArgs {
    /// `baseline`, `restricted`, or `strict`, which adds a read-only root and limits; optionally with a version: restricted:v1.30
    #[arg(long, default_value = "restricted")]
    level: String,
    /// End with code 1 if a pod fails
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// Prints the report.
///
/// # Errors
/// If the level or the namespace is unknown, or the user may not list the pods.
pub(crate) async fn run(args: AuditArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = PodAuditRequest {
        namespace: ctx.options().namespace.clone().unwrap_or_default(),
        standard: args.level,
    };
    let mut client = PodSecurityClient::new(ctx.connection().await?).max_decoding_message_size(usize::MAX);
    let response = client.audit(request).await?.into_inner();
    output::write(&match args.output.output {
        Some(format) => format.document(&value_from_struct(response.report.unwrap_or_default()))?,
        None => response.text,
    })?;
    Ok(ExitCode::from(u8::from(args.check && !response.passed)))
}
