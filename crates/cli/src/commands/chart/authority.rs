//! Checks Helm's records before Helm acts on them with the user's rights.

use std::ffi::OsString;

use anyhow::Context as _;
use serde_json::Value;
use skep_api::yaml;
use skep_client::{Context, errors};
use skep_deploy::{
    authority::{Consent, HelmVerb, check_helm},
    chart::helm::{Helm, capture},
};

use super::{DeployArgs, helm_args::HelmArgs};
use crate::args::consent::ConsentArgs;

/// Returns false if the records are by somebody who may do less than the user.
pub(super) async fn check(
    ctx: &Context,
    (namespace, release): (&str, &str),
    verb: HelmVerb<'_>,
    (consent, helm): (&ConsentArgs, &HelmArgs),
) -> anyhow::Result<bool> {
    let namespace = helm.namespace().unwrap_or(namespace);
    let checked = check_helm(
        ctx,
        (namespace, release),
        verb,
        consent.consent(),
        helm.is_dry_run(),
    )
    .await;
    // Helm says itself that it may not read its records.
    Ok(errors::if_permitted(checked)?.unwrap_or(true))
}

/// An upgrade deletes the objects that the last revision names, and may take that revision's values.
pub(super) async fn check_upgrade(
    ctx: &Context,
    args: &DeployArgs,
    (program, namespace): (&Helm, &str),
    chart: &[OsString],
) -> anyhow::Result<()> {
    let release = (namespace, args.release.as_str());
    let flags = (&args.consent, &args.helm);
    let is_trusted = check(ctx, release, HelmVerb::Upgrade, flags).await?;
    let is_waived = args.helm.is_dry_run() || matches!(args.consent.consent(), Consent::Given);
    if is_trusted || is_waived || !args.helm.reuses_values() {
        return Ok(());
    }
    anyhow::ensure!(
        !args.helm.reads_a_pipe(),
        "the values of the last revision may be somebody else's, and cannot be checked with values from a pipe: pass a file, or --trust-record"
    );
    let render = async |more: &[&str]| {
        let mut command = program.connected(ctx, namespace).await?;
        command
            .arg("upgrade")
            .args(chart)
            .args(&args.helm.words)
            .args(more);
        let text = capture(command.args(["--dry-run=server", "--output=json"])).await?;
        let release: Value =
            serde_json::from_str(&text).context("cannot read the result of Helm's dry run")?;
        let hooks = release["hooks"].as_array().into_iter().flatten();
        let mut objects = Vec::new();
        for holder in hooks.chain([&release]) {
            objects.extend(yaml::chart_documents(
                holder["manifest"].as_str().unwrap_or_default(),
            )?);
        }
        anyhow::Ok(objects)
    };
    let mut objects = render(&[]).await?;
    // A chart may not render without the values.
    let own = render(&["--reset-values"]).await.unwrap_or_default();
    objects.retain(|object| !own.contains(object));
    let verb = HelmVerb::ReuseValues {
        objects: &objects,
        with_defaults: args.helm.reuses_defaults(),
    };
    check(ctx, release, verb, flags).await.map(drop)
}
