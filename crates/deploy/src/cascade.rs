//! Reads the objects with data that a deletion could take along, and their owners.

use std::collections::BTreeSet;

use skep_api::Kind;
use skep_client::{
    Context, Header, ResourceId, discovery,
    errors::if_permitted,
    reads::{self, Listing},
};
use skep_deploy_plan::{
    cascade::{Cascade, DATA, resolve},
    untyped::text,
};

/// Names the data that goes if one object is deleted, including that object.
///
/// # Errors
/// If the objects cannot be read.
pub async fn data_deleted_with(ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<String>> {
    let roots = std::slice::from_ref(id);
    let cascade = read_cascade(ctx, roots).await?;
    let own = (DATA.contains(&id.kind) && id.kind != Kind::Namespace).then(|| id.to_string());
    let unseen = cascade
        .is_partial
        .then(|| "any claims of it that you may not see".to_owned());
    let names = Vec::from_iter(own.into_iter().chain(cascade.losses(roots).of(id).or(unseen)));
    Ok((!names.is_empty()).then(|| names.join(", ")))
}

/// Reads all that could depend on these objects.
pub(crate) async fn read_cascade(ctx: &Context, roots: &[ResourceId]) -> anyhow::Result<Cascade> {
    let mut namespaces = BTreeSet::from_iter(roots.iter().map(|root| root.namespace.as_str()));
    if namespaces.contains("") {
        namespaces = [""].into();
    }
    let kinds = discovery::kinds(ctx).await?;
    let mut cascade = Cascade::default();
    let mut pending = Vec::new();
    while let Some(namespace) = namespaces.pop_first() {
        for kind in DATA
            .into_iter()
            .filter(|kind| kinds.contains(kind) && (kind.namespaced() || namespace.is_empty()))
        {
            match if_permitted(Listing::new(kind, namespace).objects(ctx).await)? {
                Some(objects) => pending.extend(objects.into_iter().map(|object| (kind, object))),
                None if kind == Kind::PersistentVolumeClaim => {
                    cascade.is_partial = true;
                    namespaces.extend(
                        roots
                            .iter()
                            .map(|root| root.namespace.as_str())
                            .filter(|other| *other > namespace),
                    );
                }
                None => {}
            }
        }
    }
    let mut requested = BTreeSet::new();
    while let Some((kind, object)) = pending.pop() {
        let namespace = Header::of(&object).namespace();
        for owner in cascade.insert(kind, &object) {
            let Some(id) = resolve(&kinds, owner, namespace, text(&owner["name"])) else {
                continue;
            };
            if requested.insert(text(&owner["uid"]).to_owned()) {
                let found = if_permitted(reads::find(ctx, &id).await)?;
                cascade.is_partial |= found.is_none();
                pending.extend(found.flatten().map(|found| (id.kind, found)));
            }
        }
    }
    Ok(cascade)
}
