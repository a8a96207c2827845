//! `--with-registry-auth`: the logins of `docker login` for the registries that a stack uses.

use std::{env, fs, path::PathBuf, sync::Arc};

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_api::{DOCKER_CONFIG_JSON_SECRET, Secret};
use skep_image_registry::{Reference, pull_credentials};

/// Reads Docker's `config.json`; `None`, with a warning, if it has no login for these images.
pub(super) fn read<'a>(images: impl Iterator<Item = &'a str>) -> anyhow::Result<Option<Value>> {
    let default = || env::home_dir().unwrap_or_default().join(".docker");
    let path = env::var_os("DOCKER_CONFIG")
        .map_or_else(default, PathBuf::from)
        .join("config.json");
    let failed = || format!("--with-registry-auth: cannot read {}", path.display());
    let config = match path.exists() {
        true => serde_json::from_slice(&fs::read(&path).with_context(failed)?).with_context(failed)?,
        false => Value::Null,
    };
    let selected = select(&config, images);
    if selected.is_none() {
        eprintln!(
            "Warning: {} has no login for the stack's images; credential helpers are not asked",
            path.display()
        );
    }
    Ok(selected)
}

/// The logins that the agent would try for these images.
fn select<'a>(config: &Value, images: impl Iterator<Item = &'a str>) -> Option<Value> {
    // The digest does not matter, and may be of an algorithm that only the engine knows.
    let images: Vec<Reference> = images
        .filter_map(|image| image.split('@').next()?.parse().ok())
        .collect();
    let mut auths = config["auths"].as_object()?.clone();
    auths.retain(|server, login| {
        let config = STANDARD.encode(json!({"auths": {server: login}}).to_string());
        let secrets = [Arc::new(Secret {
            r#type: DOCKER_CONFIG_JSON_SECRET.to_owned(),
            data: [(".dockerconfigjson".to_owned(), config)].into(),
            ..Secret::default()
        })];
        images
            .iter()
            .any(|image| !pull_credentials(&secrets, image).is_empty())
    });
    (!auths.is_empty()).then(|| json!({"auths": auths}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_logins_for_the_stacks_images_are_sent() {
        let login = json!({"auth": "YTpi"});
        let config =
            json!({"auths": {"https://registry.internal/v2/": login, "registry.internal:5000": login}});
        assert_eq!(
            select(&config, ["registry.internal/web:1", "redis"].into_iter()),
            Some(json!({"auths": {"https://registry.internal/v2/": login}}))
        );
        assert_eq!(select(&config, ["team/web"].into_iter()), None);
    }
}
