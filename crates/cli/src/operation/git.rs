//! The action that has the cluster follow a Git repository.

use anyhow::ensure;
use serde_json::json;
use skep_client::{Context, documents};
use skep_deploy::apply::apply_strictly;
use skep_deploy_operation::Git;

use super::words::Words;
use crate::commands::app::create_namespace;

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
    create_namespace(ctx).await?;
    let name = format!("{}-git", git.app.name);
    let login = json!({"username": git.username, "password": git.password});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": login});
    let (documents, mut errors) = documents::resolve(ctx, vec![("the login".to_owned(), vec![secret])]).await;
    errors.pop().map_or(Ok(()), Err)?;
    for document in &documents {
        apply_strictly(ctx, document, false).await?;
    }
    Ok(name)
}
