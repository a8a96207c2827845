//! The upgrade that a pull starts for a bundle's programs. The servers restart meanwhile, so each pull only takes the next step.

use std::path::Path;

use semver::Version;
use skep_api::marks::PULLED;
use skep_api::{Upgrade, UpgradePhase, UpgradeSpec};
use skep_client::{Context, reads::list};
use skep_deploy::upgrade::{check_formats, check_nodes, find, new_upgrade, push, replace};
use skep_deploy_bundle::{Bundle, Tool};
use skep_deploy_pull_plan::Outcome;
use skep_image_registry::{CopyOptions, Plan};
use skep_upgrade::MANUAL_INSTALL;

/// `None` once the cluster needs nothing of the programs in a bundle or its bases.
///
/// # Errors
/// If the programs do not fit the cluster, or the account may not write an Upgrade.
pub(crate) async fn upgrade_to(ctx: &Context, chain: &[Bundle]) -> anyhow::Result<Option<Outcome>> {
    let Some((bundle, artifact)) = chain
        .iter()
        .rev()
        .find_map(|bundle| Some((bundle, bundle.program_artifact()?)))
    else {
        return chain.last().map_or(Ok(None), check_left_out);
    };
    let programs = Plan::read(bundle, &artifact, &CopyOptions::default()).await?;
    let version = &bundle.contents().skep_version;
    let mut upgrade = new_upgrade(&programs, version, UpgradeSpec::default());
    let latest = find(ctx).await?;
    let waits = |why: &str| Some(Outcome::Upgrading(format!("{why}: see `skep upgrade status`")));
    let is_in_progress = waits(&format!("skep is being upgraded to {version} first"));
    if let Some(latest) = latest
        .as_ref()
        .filter(|latest| latest.spec.image == upgrade.spec.image)
    {
        return Ok(match latest.status.phase {
            UpgradePhase::Running | UpgradePhase::RollingBack => is_in_progress,
            UpgradePhase::Waiting | UpgradePhase::Complete => None,
            phase @ (UpgradePhase::RolledBack | UpgradePhase::Abandoned) => Some(Outcome::Rejected(format!(
                "the upgrade of skep to {version} is {phase:?} ({}); `skep delete upgrade skep` and `skep app sync` try it again",
                latest.status.rollback_cause
            ))),
        });
    }
    let is_older = Version::parse(version)? < Version::parse(env!("CARGO_PKG_VERSION"))?;
    let is_overruled = latest.as_ref().is_some_and(|latest| overrules(latest, bundle));
    if is_older || is_overruled || bundle.is_unpacked(Tool::Skep, Path::new("/proc/self/exe")) {
        return Ok(None);
    }
    if latest
        .as_ref()
        .is_some_and(|latest| latest.status.phase.is_in_progress())
    {
        return Ok(waits("another upgrade of skep is under way"));
    }
    check_formats(ctx, bundle.contents().skep_format, MANUAL_INSTALL).await?;
    check_nodes(&list(ctx).await?, &bundle.architectures(), &[])?;
    push(ctx, bundle, &programs, ctx.meter("programs")).await?;
    upgrade
        .metadata
        .annotations
        .insert(PULLED.to_owned(), "true".to_owned());
    replace(ctx, latest, upgrade).await?;
    Ok(is_in_progress)
}

/// True if an administrator has installed another build of the bundle's version since the bundle was made.
fn overrules(latest: &Upgrade, bundle: &Bundle) -> bool {
    let contents = bundle.contents();
    !latest.metadata.annotations.contains_key(PULLED)
        && latest.spec.version == contents.skep_version
        && matches!(
            latest.status.phase,
            UpgradePhase::Waiting | UpgradePhase::Complete
        )
        && latest.metadata.creation_timestamp >= bundle.created()
}

/// Rejects a delta that leaves a newer skep out, as its base has that.
fn check_left_out(delta: &Bundle) -> anyhow::Result<Option<Outcome>> {
    let Some(base) = delta.base_with_programs() else {
        return Ok(None);
    };
    let version = &delta.contents().skep_version;
    let own = env!("CARGO_PKG_VERSION");
    Ok((Version::parse(version)? > Version::parse(own)?).then(|| {
        Outcome::Rejected(format!(
            "it needs skep {version} in place of {own}, and leaves the programs out, as they are those of {base}: offer a complete bundle"
        ))
    }))
}
