//! Packages the chart of a source with its dependencies and values, for a pull and for a bundle.

mod dependencies;
pub(crate) mod post_render;
mod values;

use skep_deploy::chart::{helm::Helm, packaged::Packaged};
use skep_deploy_bundle::ChartSettings;
use skep_deploy_render::Renderer;

use self::dependencies::Dependencies;
use crate::source::Fetcher;

/// The chart is not rendered yet.
pub(crate) async fn package(
    fetcher: &Fetcher<'_>,
    renderer: Renderer<'_>,
    helm: &Helm,
) -> anyhow::Result<Packaged> {
    let spec = fetcher.spec;
    let source = &spec.source;
    let scratch = skep_deploy::chart::private_directory()?;
    let path = match &source.chart {
        Some(chart) => fetcher.package(chart).await?.path,
        None => {
            let root = &renderer.root.canonicalize()?;
            let dependencies = Dependencies {
                fetcher,
                helm,
                root,
                scratch: scratch.path(),
            };
            dependencies.complete(&root.join(&source.path), 0).await?
        }
    };
    let options = source.helm.clone().unwrap_or_default();
    let release = Some(&options.release_name)
        .filter(|name| !name.is_empty())
        .unwrap_or(&spec.name);
    let namespace = source.namespace_or(&spec.namespace).to_owned();
    let mut packaged = Packaged::read(helm, &path, Some(release), Some(namespace)).await?;
    packaged.set_values(values::files(spec, &options, renderer).await?, Vec::new());
    packaged.chart.settings = Some(ChartSettings {
        skip_crds: options.skip_crds,
        disable_hooks: options.disable_hooks,
        kustomize: source.kustomize.clone(),
        snapshot: String::new(),
    });
    Ok(packaged)
}
