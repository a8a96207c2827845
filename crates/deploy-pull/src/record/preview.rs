//! Renders an application without a cluster.

use std::path::Path;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_api::{SourceType, stack::STACK};
use skep_client::Header;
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

/// The objects without the values of ConfigMaps and Secrets. `None` if they depend on a site: for its values or keys, or as a stack.
pub(super) fn for_rehearsal(spec: &PullSpec, objects: &[Value]) -> Option<Vec<Value>> {
    let has_site_values = spec.values.is_some()
        || spec.values_from.iter().any(Option::is_some)
        || spec.variables != spec.source.substitute;
    let reduced = |object: &Value| {
        let header = Header::of(object);
        let fields = object.as_object()?;
        if matches!(header.kind(), "ConfigMap" | "Secret" | "CustomResourceDefinition") {
            return Some(outline(object));
        }
        // With a key, any object may be one that was decrypted.
        let is_plain =
            spec.age_keys.is_empty() && !fields.contains_key("sops") && header.label(STACK).is_none();
        is_plain.then(|| object.clone())
    };
    objects
        .iter()
        .map(reduced)
        .collect::<Option<_>>()
        .filter(|_| !has_site_values)
}

/// An object's identity, and the keys of its data: a rehearsal checks the keys that pods refer to.
fn outline(object: &Value) -> Value {
    let header = Header::of(object);
    let metadata = json!({"name": header.name(), "namespace": header.namespace()});
    let identity = [
        ("apiVersion", json!(header.api_version())),
        ("kind", json!(header.kind())),
        ("metadata", metadata),
    ];
    let keys = ["data", "stringData", "binaryData"]
        .into_iter()
        .filter_map(|field| {
            let keys = object.get(field)?.as_object()?.keys();
            Some((field, Value::from_iter(keys.map(|key| (key.as_str(), "")))))
        });
    Value::from_iter(identity.into_iter().chain(keys))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_keeps_its_keys_for_a_rehearsal_and_loses_its_values() {
        let secret = |password| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login", "namespace": "shop"}, "stringData": {"password": password}});
        assert_eq!(
            for_rehearsal(&PullSpec::default(), &[secret("hunter2")]),
            Some(vec![secret("")])
        );
    }
}
