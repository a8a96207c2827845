//! Names the data that a node takes with it when it is switched off or removed.

use std::collections::BTreeSet;

use skep_api::{Kind, Object, stack::STACK};
use skep_client::{Context, errors, reads::Listing};
use skep_volume_backup::inventory::Inventory;

const SHOWN_MAX: usize = 20;

/// Warns of the data whose only current copy is on the node, as far as the user may list it and the server knows its kinds.
pub async fn warn_of_sole_copies(ctx: &Context, node: &str, consequence: &str) {
    let mut objects = Vec::new();
    for kind in Inventory::KINDS {
        let mut listing = Listing::new(kind, "");
        if kind == Kind::Pod {
            listing.field_selector = format!("spec.nodeName={node}");
        }
        let documents = match listing.objects(ctx).await {
            // Each further kind would wait for the server as long.
            Err(error) if errors::is_connection_lost(&error) => {
                return ctx.warn(format_args!("cannot check for data that only node {node} has"));
            }
            listed => listed.unwrap_or_default(),
        };
        objects.extend(
            documents
                .into_iter()
                .filter_map(|document| Object::from_value(document).ok()),
        );
    }
    let sources = Inventory::of(&Vec::from_iter(&objects)).only_on(node);
    let mut names = Vec::from_iter(sources.iter().take(SHOWN_MAX).map(ToString::to_string));
    if sources.len() > SHOWN_MAX {
        names.push(format!("{} more", sources.len() - SHOWN_MAX));
    }
    if !names.is_empty() {
        ctx.warn(format_args!(
            "node {node} has the only current copy of {}: {consequence}",
            names.join(", ")
        ));
    }
    let claims = objects
        .iter()
        .filter(|object| object.kind() == Kind::PersistentVolumeClaim);
    let stacks = BTreeSet::from_iter(claims.filter_map(|claim| claim.meta().labels.get(STACK)));
    for stack in stacks
        .into_iter()
        .filter(|stack| sources.iter().any(|source| source.namespace() == *stack))
    {
        ctx.note(format_args!(
            "`skep stack move {stack} --node NAME` takes the stack {stack} elsewhere, with its data"
        ));
    }
}
