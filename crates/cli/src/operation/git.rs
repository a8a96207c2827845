//! The action that has the cluster follow a Git repository.

use anyhow::ensure;
use serde_json::json;
use skep_api::{Application, ApplicationSource, Kind, ObjectMeta, Secret};
use skep_client::{Context, ResourceId, documents, live, reads};
use skep_deploy::apply::apply_strictly;
use skep_deploy_operation::Git;

use super::words::Words;
use crate::commands::app::create_namespace;

/// Labels the Secret of a login with its application.
const INSTANCE: &str = "app.kubernetes.io/instance";

/// Stores the login, and returns the command for the rest.
pub(super) async fn add(ctx: &Context, git: &Git) -> anyhow::Result<Words> {
    ensure!(!git.url.is_empty(), "the repository's URL is empty");
    let secret = if git.password.is_empty() {
        String::new()
    } else {
        store_login(&ctx.with_default_namespace(&git.app.namespace), git).await?
    };
    Ok(Words::new("app add")
        .app(&git.app)
        .option("--git", &git.url)
        .option("--branch", &git.branch)
        .option("--path", &git.path)
        .option("--secret", &secret)
        .option("--service-account", git.account.as_deref().unwrap_or_default()))
}

/// Returns the name of the Secret.
async fn store_login(ctx: &Context, git: &Git) -> anyhow::Result<String> {
    ensure!(
        !git.username.is_empty(),
        "the password needs a user name; with a token, most hosts take any"
    );
    let name = format!("{}-git", git.app.name);
    check_secret_is_free(ctx, git, &name).await?;
    create_namespace(ctx).await?;
    let metadata = json!({"name": name, "labels": {INSTANCE: git.app.name}});
    let login = json!({"username": git.username, "password": git.password});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": login});
    let (documents, mut errors) = documents::resolve(ctx, vec![("the login".to_owned(), vec![secret])]).await;
    errors.pop().map_or(Ok(()), Err)?;
    for document in &documents {
        apply_strictly(ctx, document, false).await?;
    }
    Ok(name)
}

/// A login replaces only that of an earlier attempt, or of the same repository: `app add` may still refuse the rest.
async fn check_secret_is_free(ctx: &Context, git: &Git, name: &str) -> anyhow::Result<()> {
    let id = |kind, name| ResourceId::new(kind, &git.app.namespace, name);
    let Some(secret) = reads::find(ctx, &id(Kind::Secret, name)).await? else {
        return Ok(());
    };
    let app = reads::find(ctx, &id(Kind::Application, &git.app.name)).await?;
    let source = app
        .map(live::typed::<Application>)
        .transpose()?
        .and_then(|app| app.spec.source);
    let secret = live::typed::<Secret>(secret)?;
    ensure!(
        is_replaceable(&secret.metadata, source, &git.app.name, &git.url),
        "nothing was changed, as the Secret {name} holds another login: choose another name for the application, or delete that Secret"
    );
    Ok(())
}

fn is_replaceable(secret: &ObjectMeta, source: Option<ApplicationSource>, app: &str, url: &str) -> bool {
    match source.filter(|source| source.secret_name == secret.name) {
        Some(source) => source.git.is_some_and(|known| known.url == url),
        None => secret.labels.get(INSTANCE).is_some_and(|owner| owner == app),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_that_serves_something_else_is_not_replaced() {
        let mut secret = ObjectMeta {
            name: "shop-git".to_owned(),
            ..ObjectMeta::default()
        };
        let source = || {
            serde_json::from_value(json!({"git": {"url": "https://a/shop"}, "secretName": "shop-git"})).ok()
        };
        assert!(!is_replaceable(&secret, None, "shop", "https://a/shop"));
        assert!(is_replaceable(&secret, source(), "shop", "https://a/shop"));
        secret.labels.insert(INSTANCE.to_owned(), "shop".to_owned());
        assert!(is_replaceable(&secret, None, "shop", "https://a/shop"));
        assert!(!is_replaceable(&secret, source(), "shop", "https://b/shop"));
    }
}
