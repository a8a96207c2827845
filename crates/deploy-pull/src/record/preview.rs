//! Renders an application without a cluster.

use std::path::Path;

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::SourceType;
use skep_deploy::{chart::helm::Helm, stack::project::load_confined};
use skep_deploy_compose::Options;
use skep_deploy_pull_plan::PullSpec;
use skep_deploy_render::{Renderer, source_type};
use skep_image_registry::NamedImages;

use crate::{
    chart,
    reporter::write_diagnostics,
    source::{Fetcher, lfs, snapshot::takes_snapshot},
};

/// `None` for a chart that cannot be rendered here, if its application `declares_images`.
pub(super) async fn objects(
    fetcher: &Fetcher<'_>,
    helm: Option<&Helm>,
    api_versions: &[String],
    declares_images: bool,
) -> anyhow::Result<Option<Vec<Value>>> {
    let spec = fetcher.spec;
    let (root, _) = fetcher.source().await?;
    let renderer = Renderer {
        variables: &spec.variables,
        age_keys: &spec.age_keys,
        ..Renderer::preview(&root, &spec.source, &spec.namespace, fetcher)
    };
    let objects = match source_type(&root, &spec.source, None)? {
        SourceType::Helm => {
            let helm = helm.context("charts need Helm: put `helm` on PATH, or name it with --helm")?;
            let mut packaged = chart::package(fetcher, renderer, helm).await?;
            match packaged.render(helm, api_versions).await {
                Ok(()) => packaged.objects,
                Err(_) if declares_images => return Ok(None),
                Err(error) => bail!(
                    "{error:#}\nIf only a cluster can render the chart, list its images in the Application's annotation skep.io/images."
                ),
            }
        }
        SourceType::Compose => compose(spec, &root)?,
        kind => renderer.manifests(kind).await?,
    };
    lfs::refuse_pointers(&objects)?;
    check_images(&objects)?;
    Ok(Some(objects))
}

fn compose(spec: &PullSpec, root: &Path) -> anyhow::Result<Vec<Value>> {
    let variables = spec
        .values
        .as_ref()
        .and_then(|values| values.get("variables.env"));
    let path = root.join(&spec.source.path);
    let loaded = load_confined(
        &path,
        root,
        &spec.namespace,
        variables.map_or("", String::as_str),
        write_diagnostics,
    )?;
    let options = Options {
        name: spec.namespace.clone(),
        ..Options::default()
    };
    Ok(loaded.convert(&options)?.objects)
}

fn check_images(objects: &[Value]) -> anyhow::Result<()> {
    let mut named = NamedImages::default();
    objects
        .iter()
        .filter(|object| !takes_snapshot(object))
        .for_each(|object| named.search(object));
    match named
        .required
        .iter()
        .find(|name| name.contains("${") || name.contains("ENC["))
    {
        Some(name) => bail!("the image {name} depends on a variable or a key of the site"),
        None => Ok(()),
    }
}
