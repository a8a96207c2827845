//! Prunes the Applications that a release has dropped, with their objects.

use std::{cmp::Reverse, collections::BTreeMap};

use serde_json::json;
use skep_api::{Application, Kind, ObjectKey, Resource};
use skep_client::{errors::if_permitted, live};
use skep_deploy_plan::{
    Pruning,
    dropped::{Dropped, Fate},
};

use crate::{
    app::Record,
    sync_order::{Wave, dependency_depths},
};

/// In the reverse order of their installation, so that an operator outlives the objects that it finalizes.
pub(super) fn to_remove<'a>(
    surveyed: impl IntoIterator<Item = &'a Dropped>,
) -> anyhow::Result<Vec<Application>> {
    let mut children: Vec<Application> = Vec::new();
    for one in surveyed {
        if let Some(child) = one
            .object()
            .filter(|live| one.fate == Fate::Delete && live.id.kind == Kind::Application)
        {
            children.push(live::typed(child.object.clone())?);
        }
    }
    let depths = dependency_depths(&children);
    children.sort_by_cached_key(|child| {
        let wave = Wave::first_of(&json!({"metadata": child.metadata}));
        Reverse((wave, depths.get(&child.key()).copied()))
    });
    Ok(children)
}

/// The fate of each child's objects, for people.
pub(crate) async fn preview(
    record: &Record<'_>,
    surveyed: &[Dropped],
    pruning: Pruning,
) -> anyhow::Result<String> {
    let mut text = String::new();
    for child in to_remove(surveyed)? {
        let lines = if_permitted(record.preview_removing(&child, pruning).await)?.unwrap_or_default();
        if !lines.is_empty() {
            text += &format!(
                "With the application {}, unless another one takes them over:\n",
                child.key()
            );
            text.extend(lines.lines().map(|line| format!("    {line}\n")));
        }
    }
    Ok(text)
}

/// Returns the children that stay, each with the reason.
pub(super) async fn remove(
    record: &Record<'_>,
    children: &[Application],
    pruning: Pruning,
    print_line: &dyn Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<BTreeMap<ObjectKey, String>> {
    let mut kept = BTreeMap::new();
    for child in children {
        let obstacle = if_permitted(record.remove_child(child, pruning, print_line).await)?;
        match obstacle.unwrap_or_else(|| Some("you may not remove it".to_owned())) {
            Some(why) => drop(kept.insert(child.key(), why)),
            None => print_line(&format!("application {} removed", child.key()))?,
        }
    }
    Ok(kept)
}

/// Also keeps the Helm release that has such a child, and the namespace of its record.
pub(super) fn keep(surveyed: &mut [Dropped], kept: &BTreeMap<ObjectKey, String>) {
    for (key, why) in kept {
        for one in &mut *surveyed {
            let has_child = one.objects.iter().map(|live| &live.id).any(|id| match id.kind {
                Kind::Application => id.namespace == key.namespace && id.name == key.name,
                kind => kind == Kind::Namespace && id.name == key.namespace,
            });
            if has_child {
                one.fate = Fate::Keep(why.clone());
            }
        }
    }
}
