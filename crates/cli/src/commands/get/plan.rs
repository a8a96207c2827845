//! Plans the requests of `skep get`.

use anyhow::bail;
use skep_client::{Context, ResourceId, reads::Listing};

use super::GetArgs;
use crate::{
    args::{Query, queries},
    failures::Failures,
};

/// Objects of one kind in one namespace: named ones, or all that the listing selects.
#[derive(Clone, Debug)]
pub(super) struct Part {
    /// Kind, namespace and selectors.
    pub(super) listing: Listing,
    /// Names in the order given; empty for all.
    pub(super) names: Vec<String>,
}

impl Part {
    /// The named objects.
    pub(super) fn ids(&self) -> impl Iterator<Item = ResourceId> {
        self.names
            .iter()
            .map(|name| ResourceId::new(self.listing.kind, &self.listing.namespace, name))
    }
}

/// The requests in order. Consecutive names of one kind are combined.
///
/// # Errors
/// If no objects are selected, or the arguments contradict each other.
pub(super) async fn plan(args: &GetArgs, ctx: &Context) -> anyhow::Result<Vec<Part>> {
    if !args.files.is_empty() {
        return of_files(args, ctx).await;
    }
    let queries = queries(ctx, &args.words).await?;
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    let selects = args.selector.is_some() || args.field_selector.is_some();
    let mut parts: Vec<Part> = Vec::new();
    for Query { kind, names } in queries {
        if !names.is_empty() && args.all_namespaces && kind.namespaced() {
            bail!("a resource cannot be retrieved by name across all namespaces");
        }
        if !names.is_empty() && selects {
            bail!("name cannot be provided when a selector is specified");
        }
        let listing = Listing {
            label_selector: args.selector.clone().unwrap_or_default(),
            field_selector: args.field_selector.clone().unwrap_or_default(),
            at: args.at,
            ..Listing::new(kind, namespace)
        };
        push(&mut parts, Part { listing, names });
    }
    Ok(parts)
}

async fn of_files(args: &GetArgs, ctx: &Context) -> anyhow::Result<Vec<Part>> {
    if !args.words.is_empty() || args.selector.is_some() {
        bail!("when files are given with -f, no resources are named by type or selector");
    }
    let mut failures = Failures::default();
    let documents = args.files.load(ctx, &mut failures).await;
    if failures.any() {
        bail!("not all files could be read");
    }
    let mut parts = Vec::new();
    for document in documents {
        let listing = Listing {
            at: args.at,
            ..Listing::new(document.id.kind, &document.id.namespace)
        };
        push(
            &mut parts,
            Part {
                listing,
                names: vec![document.id.name],
            },
        );
    }
    Ok(parts)
}

/// Adds names to the last part if kind and namespace are the same.
fn push(parts: &mut Vec<Part>, part: Part) {
    match parts.last_mut() {
        Some(last)
            if !part.names.is_empty()
                && !last.names.is_empty()
                && last.listing.kind == part.listing.kind
                && last.listing.namespace == part.listing.namespace =>
        {
            last.names.extend(part.names);
        }
        _ => parts.push(part),
    }
}
