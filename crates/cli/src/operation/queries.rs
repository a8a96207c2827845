//! Answers each [`Query`] with JSON on standard output.

use std::path::Path;

use anyhow::Context as _;
use serde_json::{Value, json};
use skep_client::{Context, ResourceId, discovery};
use skep_deploy::{app::Draft, stack::status};
use skep_deploy_operation::{AppName, Query};

use super::{
    difference, releases,
    words::{Next, Words},
};
use crate::{commands::fleet::reports, output};

pub(super) async fn answer(ctx: &Context, query: &Query) -> anyhow::Result<Next> {
    let answer = match query {
        Query::Services(stack) => status::read(ctx, stack).await?.iter().map(service).collect(),
        Query::Source(app) => source(ctx, app).await?,
        Query::Difference(app, from, to) => compare(ctx, app, *from, *to).await?,
        Query::Losses {
            group,
            resource,
            namespace,
            name,
        } => {
            let mut kinds = discovery::kinds(ctx).await?.into_iter();
            let kind = kinds
                .find(|kind| kind.group() == group && kind.plural() == resource)
                .context("the cluster no longer has this kind")?;
            json!(skep_deploy::data_deleted_with(ctx, &ResourceId::new(kind, namespace, name)).await?)
        }
        Query::Backups(schedule) => return Ok(Words::new("backup ls --output=json").name(schedule).into()),
    };
    output::write_data(&answer.to_string())?;
    Ok(Next::Done)
}

pub(super) fn channel(directory: &Path) -> anyhow::Result<Next> {
    output::write_data(&reports::page(directory)?.to_string())?;
    Ok(Next::Done)
}

fn service(service: &status::Service) -> Value {
    let (ready, wanted) = service.replicas();
    let (phase, state) = service.state();
    json!({
        "name": service.name(),
        "kind": service.workload.id.kind.as_str(),
        "workload": service.workload.id.name,
        "replicas": format!("{ready}/{wanted}"),
        "image": service.image(),
        "ports": Vec::from_iter(service.ports().split_terminator(',')),
        "phase": format!("{phase:?}"),
        "state": state,
    })
}

async fn source(ctx: &Context, app: &AppName) -> anyhow::Result<Value> {
    let app = releases::get(ctx, app).await?;
    let draft = Draft::read(ctx, &app, None).await?;
    draft.check_is_editable()?;
    let directory = draft
        .directory()
        .map(|(node, path)| json!({ "node": node, "path": path }));
    Ok(json!({ "version": draft.version(), "texts": draft.texts(), "directory": directory }))
}

async fn compare(ctx: &Context, app: &AppName, from: i32, to: i32) -> anyhow::Result<Value> {
    let app = releases::get(ctx, app).await?;
    let before = Draft::read(ctx, &app, Some(from)).await?;
    let after = Draft::read(ctx, &app, Some(to)).await?;
    Ok(json!({
        "texts": difference::of_texts(&before.texts(), &after.texts()),
        "objects": difference::of_objects(before.manifests(), after.manifests()),
    }))
}
