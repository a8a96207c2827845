//! `skep app post-render`: Helm's post-renderer for the charts of sources.

use std::{fs, io, path::Path};

use serde_json::Value;
use skep_api::{ApplicationSource, yaml};
use skep_client::Header;
use skep_deploy::chart::POST_RENDER_ERROR;
use skep_deploy_bundle::ChartSettings;
use skep_deploy_render::{Offline, Renderer};

use crate::source::snapshot;

/// Applies the [`ChartSettings`] in a file to the objects on standard input, and returns them as YAML. Hooks stay as they are: only
/// Helm 4 passes them in.
///
/// # Errors
/// If the input is malformed, or the kustomization fails.
pub async fn post_render(settings: &Path) -> anyhow::Result<String> {
    Box::pin(apply(settings)).await.inspect_err(|error| {
        fs::write(settings.with_file_name(POST_RENDER_ERROR), format!("{error:#}")).ok();
    })
}

async fn apply(settings: &Path) -> anyhow::Result<String> {
    let settings: ChartSettings = serde_json::from_slice(&fs::read(settings)?)?;
    let all = yaml::chart_documents(&io::read_to_string(io::stdin())?)?;
    let is_hook = |object: &Value| Header::of(object).annotation("helm.sh/hook").is_some();
    let (hooks, objects): (Vec<_>, Vec<_>) = all.into_iter().partition(is_hook);
    let source = ApplicationSource {
        kustomize: settings.kustomize,
        ..ApplicationSource::default()
    };
    let root = tempfile::tempdir()?;
    let mut objects = Renderer::preview(root.path(), &source, "", &Offline)
        .post_render(objects)
        .await?;
    snapshot::hand_down(&settings.snapshot, &mut objects);
    Ok(Vec::from_iter(objects.iter().chain(&hooks).map(yaml::to_string)).join("---\n"))
}
