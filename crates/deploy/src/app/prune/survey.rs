//! Reads the objects and Helm releases that an application has dropped, and the data that depends on them.

use skep_api::{ApplicationObject, Kind, ReleaseMethod};
use skep_client::{ResourceId, discovery, errors::if_permitted, reads};
use skep_deploy_plan::{
    Item, Pruning,
    cascade::Cascade,
    dropped::{self, Dropped, Entries, Fate, Listed, Owner},
};

use crate::{
    app::Record,
    cascade::read_cascade,
    chart::{
        claims::{chart_object, is_kept},
        revision::Revision,
    },
};

/// With their fates, in the order of deletion.
pub(super) async fn survey(
    record: &Record<'_>,
    wanted: Entries<'_>,
    pruning: Pruning,
) -> anyhow::Result<Vec<Dropped>> {
    let (found, cascade) = read_dropped(record, wanted, pruning).await?;
    Ok(dropped::decide(found, &cascade, pruning))
}

/// The input of [`dropped::decide`].
pub(crate) async fn read_dropped(
    record: &Record<'_>,
    wanted: Entries<'_>,
    pruning: Pruning,
) -> anyhow::Result<(Vec<Dropped>, Cascade)> {
    let candidates = dropped::candidates(&record.app.spec, wanted);
    if candidates.is_empty() {
        return Ok(Default::default());
    }
    let kinds = discovery::kinds(record.ctx).await?;
    let mut found = Vec::new();
    for listed in candidates {
        found.push(match listed {
            Listed::Object(object) => of_object(record, &kinds, object, wanted.0).await?,
            Listed::Chart(chart) => of_chart(record, &kinds, &chart, pruning).await?,
        });
    }
    let cascade = if pruning.is_off {
        Cascade::default()
    } else {
        read_cascade(record.ctx, &dropped::ids(&found)).await?
    };
    Ok((found, cascade))
}

async fn of_object(
    record: &Record<'_>,
    kinds: &[Kind],
    object: ApplicationObject,
    wanted: &[ApplicationObject],
) -> anyhow::Result<Dropped> {
    let id = kinds
        .iter()
        .find(|kind| object.is_of(**kind))
        .map(|kind| ResourceId::new(*kind, &object.namespace, &object.name));
    let is_own_record = |id: &ResourceId| {
        *id == record.id() || id.kind == Kind::Application && record.ancestors.contains(&object.key())
    };
    let Some(id) = id.filter(|id| !is_own_record(id)) else {
        return Ok(Dropped::new(Listed::Object(object), Fate::Forget));
    };
    let owner = Owner {
        app: &record.app,
        is_stack: record.origin.method == ReleaseMethod::Stack,
        wanted,
        others: &record.others,
    };
    Ok(match if_permitted(reads::find(record.ctx, &id).await)? {
        None => Dropped::new(
            Listed::Object(object),
            Fate::Keep("you may not read it".to_owned()),
        ),
        Some(Some(live)) if record.sharer(&object).is_none() => {
            Dropped::of_object(object, Item::with_id(id, live), owner)
        }
        Some(_) => Dropped::new(Listed::Object(object), Fate::Forget),
    })
}

async fn of_chart(
    record: &Record<'_>,
    kinds: &[Kind],
    chart: &String,
    pruning: Pruning,
) -> anyhow::Result<Dropped> {
    let (namespace, release) = chart.split_once('/').unwrap_or_default();
    let listed = Listed::Chart(chart.clone());
    let is_shared = record
        .others
        .iter()
        .any(|app| !app.is_dropped() && app.spec.charts.contains(chart));
    let Some(last) = Revision::last(record.ctx, namespace, release)
        .await?
        .filter(|_| !is_shared)
    else {
        return Ok(Dropped::new(listed, Fate::Forget));
    };
    if pruning.is_off {
        return Ok(Dropped::new(listed, Fate::Keep("pruning is off".to_owned())));
    }
    let mut dropped = Dropped::new(listed, Fate::Delete);
    for object in last.objects.into_iter().filter(|object| !is_kept(object)) {
        let Some(id) = chart_object(kinds, &object, namespace) else {
            continue;
        };
        let live = if_permitted(reads::find(record.ctx, &id).await)?.unwrap_or(Some(object));
        dropped.objects.extend(live.map(|live| Item::with_id(id, live)));
    }
    Ok(dropped)
}
