//! Lets a user with rights in one namespace continue a stack that an administrator has deployed.

use serde_json::{Value, json};
use skep_api::{Kind, Service, stack::LOCALHOST};
use skep_client::{Context, errors::if_permitted, reads};

use super::inventory::{self, Item};

/// True if the user may open ports at 127.0.0.1 of all nodes.
pub(super) async fn opens_localhost(ctx: &Context) -> anyhow::Result<bool> {
    let everywhere = json!({"resourceAttributes": {"verb": "create", "resource": "services"}});
    let access = if_permitted(reads::review(ctx, "SelfSubjectAccessReview", everywhere).await)?;
    Ok(access.is_some_and(|access| access["allowed"] == true))
}

/// Leaves exactly those Services at 127.0.0.1 that are there with all their ports: anybody may keep that privilege.
pub(super) async fn keep_localhost(ctx: &Context, stack: &str, objects: &mut [Value]) -> anyhow::Result<()> {
    let live = inventory::of_stack(ctx, &[Kind::Service], stack).await?;
    for object in objects.iter_mut().filter(|object| object["kind"] == "Service") {
        let new = Item::new(object.clone())?;
        let old = live
            .iter()
            .find(|old| old.id == new.id)
            .and_then(Item::get::<Service>);
        if old
            .zip(new.get())
            .is_some_and(|(old, new)| has_at_localhost(old, new))
        {
            object["metadata"]["annotations"][LOCALHOST] = "true".into();
        } else if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
            annotations.remove(LOCALHOST);
        }
    }
    Ok(())
}

/// Drops the classes and volumes of existing claims, if the user cannot see them. A deployment would not change them anyway.
pub(super) async fn drop_hidden_storage(
    ctx: &Context,
    stack: &str,
    objects: &mut Vec<Value>,
) -> anyhow::Result<()> {
    let kinds = [Kind::StorageClass, Kind::PersistentVolume];
    if if_permitted(inventory::list(ctx, &kinds, "", &inventory::selector(stack)).await)?.is_some() {
        return Ok(());
    }
    let claims = inventory::of_stack(ctx, &[Kind::PersistentVolumeClaim], stack).await?;
    let has_claim = |name: &Value| {
        claims
            .iter()
            .any(|claim| *name == format!("{stack}.{}", claim.id.name))
    };
    objects.retain(|object| {
        kinds.iter().all(|kind| object["kind"] != kind.as_str()) || !has_claim(&object["metadata"]["name"])
    });
    Ok(())
}

fn has_at_localhost(old: &Service, new: &Service) -> bool {
    let mut ports = new.spec.ports.iter();
    old.wants_localhost() && ports.all(|port| old.spec.ports.iter().any(|held| held.label() == port.label()))
}
