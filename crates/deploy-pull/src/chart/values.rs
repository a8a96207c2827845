//! The values of a source's chart. Later ones win: `valuesFiles`, `valuesFrom`, `values`, `targetPath`, `valuesSecretName`.

use anyhow::Context as _;
use serde_json::json;
use skep_api::HelmOptions;
use skep_deploy_pull_plan::PullSpec;
use skep_deploy_render::{
    Renderer, refuse_encrypted,
    values::{merge, parse, set},
};

/// The contents of the files for Helm.
pub(super) async fn files(
    spec: &PullSpec,
    options: &HelmOptions,
    renderer: Renderer<'_>,
) -> anyhow::Result<Vec<Vec<u8>>> {
    let mut texts = Vec::new();
    for name in &spec.source.values_files {
        texts.push((
            name.clone(),
            String::from_utf8(renderer.values_file(name).await?)?,
        ));
    }
    let found = options.values_from.iter().zip(&spec.values_from);
    let found = found.filter_map(|(reference, text)| Some((reference, text.as_ref()?)));
    let (whole, single): (Vec<_>, Vec<_>) =
        found.partition(|(reference, _)| reference.target_path.is_empty());
    for (reference, text) in whole {
        texts.push((
            format!(
                "{} of the {:?} {}",
                reference.key(),
                reference.kind,
                reference.name
            ),
            text.clone(),
        ));
    }
    texts.extend(
        options
            .values
            .iter()
            .map(|values| ("spec.source.helm.values".to_owned(), values.to_string())),
    );
    if !single.is_empty() {
        // A path may lead into a list, which Helm would replace as a whole.
        let mut merged = json!({});
        for (origin, text) in &texts {
            merge(&mut merged, parse(origin, text)?);
        }
        for (reference, text) in single {
            let path = &reference.target_path;
            set(&mut merged, path, text).with_context(|| format!("the targetPath {path}"))?;
        }
        texts.push(("spec.source.helm.valuesFrom".to_owned(), merged.to_string()));
    }
    if let Some(text) = spec.values.as_ref().and_then(|values| values.get("values.yaml")) {
        texts.push((
            format!("values.yaml of the Secret {}", spec.source.values_secret_name),
            text.clone(),
        ));
    }
    for (origin, text) in &texts {
        let values = parse(origin, text)?;
        if !renderer.is_preview {
            refuse_encrypted(origin, &values)?;
        }
    }
    Ok(texts.into_iter().map(|(_, text)| text.into_bytes()).collect())
}
