//! Finds the application that a command names without `-n`. That of a stack is in the namespace of its own name.

use skep_api::{Application, Kind};
use skep_client::{Context, ResourceId, errors::if_permitted, live, reads};

use crate::shell::{skep_line, typed_arguments};

/// An application that only other namespaces have.
#[derive(Debug, thiserror::Error)]
#[error("there is no application {name} in {current}, but in {}: run {}", .namespaces.join(" and "), commands(.namespaces))]
struct Elsewhere {
    name: String,
    current: String,
    namespaces: Vec<String>,
}

/// A context in the namespace of the application's name, if `-n` is absent and only that has the application, not the current one.
///
/// # Errors
/// If the application is in yet another namespace; with the command for that.
pub(super) async fn own_namespace(ctx: &Context, name: &str) -> anyhow::Result<Option<Context>> {
    if is_settled(ctx, name).await? {
        return Ok(None);
    }
    if is_in_own_namespace(ctx, name).await {
        return Ok(Some(ctx.with_default_namespace(name)));
    }
    refuse_others(ctx, name).await.map(|()| None)
}

/// For `app rm`, which must not go on to another namespace when it is repeated.
///
/// # Errors
/// If `-n` is absent and only other namespaces have the application; with the command for each.
pub(super) async fn check_is_not_elsewhere(ctx: &Context, name: &str) -> anyhow::Result<()> {
    if is_settled(ctx, name).await? {
        return Ok(());
    }
    refuse_others(ctx, name).await
}

/// True if the user has named the namespace, or the current one has the application.
async fn is_settled(ctx: &Context, name: &str) -> anyhow::Result<bool> {
    let current = ResourceId::new(Kind::Application, ctx.namespace(), name);
    Ok(ctx.namespace_is_given()
        || if_permitted(reads::find(ctx, &current).await)?
            .flatten()
            .is_some())
}

/// After a refusal, the error about the current namespace is the useful one.
async fn is_in_own_namespace(ctx: &Context, name: &str) -> bool {
    let own = ResourceId::new(Kind::Application, name, name);
    matches!(reads::find(ctx, &own).await, Ok(Some(_)))
}

async fn refuse_others(ctx: &Context, name: &str) -> anyhow::Result<()> {
    let namespaces = match if_permitted(live::list_as::<Application>(ctx, "", "").await)? {
        Some(all) => {
            let named = all.into_iter().filter(|app| app.metadata.name == name);
            named.map(|app| app.metadata.namespace).collect()
        }
        None => Vec::from_iter(is_in_own_namespace(ctx, name).await.then(|| name.to_owned())),
    };
    anyhow::ensure!(
        namespaces.is_empty(),
        Elsewhere {
            name: name.to_owned(),
            current: ctx.namespace().to_owned(),
            namespaces
        }
    );
    Ok(())
}

/// The typed command for each namespace. It keeps all flags, as one of them may be `--dry-run`.
fn commands(namespaces: &[String]) -> String {
    let typed = skep_line(&typed_arguments());
    Vec::from_iter(
        namespaces
            .iter()
            .map(|namespace| format!("`{typed} -n {namespace}`")),
    )
    .join(" or ")
}
