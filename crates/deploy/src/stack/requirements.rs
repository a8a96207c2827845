//! Checks that the external secrets and configs of a stack exist.

use anyhow::bail;
use skep_api::Kind;
use skep_client::Context;
use skep_deploy_compose::{Report, Requirement};

use super::inventory::Item;

pub(super) fn check_requirements(
    ctx: &Context,
    stack: &str,
    requirements: &[Requirement],
    live: &[Item],
) -> anyhow::Result<()> {
    let find = |kind, name: &str| {
        live.iter()
            .find(|item| item.id.kind == kind && item.id.name == name)
    };
    let prepare = find(Kind::Namespace, stack)
        .map_or_else(|| format!("skep create namespace {stack}; "), |_| String::new());
    let mut report = Report::default();
    for Requirement { kind, name, key, at } in requirements {
        let has_key = |item: &Item| {
            ["data", "binaryData"]
                .iter()
                .any(|field| item.object[field][key].is_string())
        };
        if !find(*kind, name).is_some_and(has_key) {
            let what = if *kind == Kind::Secret {
                "secret generic"
            } else {
                "configmap"
            };
            report.error(at, format!("there is no {kind} {name} with the key {key}: `{prepare}skep create {what} {name} -n {stack} --from-file={key}=FILE`"));
        }
    }
    if report.failed() {
        ctx.note(report.to_string().trim_end_matches('\n'));
        bail!("external objects are missing: nothing was deployed");
    }
    Ok(())
}
