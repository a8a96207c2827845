//! An operator for the Promotions of `examples/charts/shop`: it keeps a ConfigMap with the banner of each, and holds each with a finalizer.
//!
//! It knows nothing of skep. Of several instances, the holder of a Lease works. The argument names the instance.

mod election;

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use futures::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams},
    runtime::{
        Controller,
        controller::Action,
        events::{Event, EventType, Recorder},
        finalizer, watcher,
    },
};
use serde_json::json;

use election::Election;

/// The field manager, the reporter of events, and the name of the Lease.
const NAME: &str = "promotions";
const FINALIZER: &str = "shop.example.com/withdraw";

struct Operator {
    instance: String,
    resource: ApiResource,
    promotions: Api<DynamicObject>,
    maps: Api<ConfigMap>,
    recorder: Recorder,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let instance = std::env::args().nth(1).context("name the instance")?;
    let client = Client::try_default().await?;
    let kind = GroupVersionKind::gvk("shop.example.com", "v1", "Promotion");
    let (resource, _) = kube::discovery::pinned_kind(&client, &kind).await?;
    let mut election = Election::new(Api::default_namespaced(client.clone()), &instance);
    let operator = Arc::new(Operator {
        promotions: Api::default_namespaced_with(client.clone(), &resource),
        maps: Api::default_namespaced(client.clone()),
        recorder: Recorder::new(client, NAME.into()),
        instance,
        resource,
    });
    loop {
        election.win().await;
        tokio::select! {
            () = election.hold() => {}
            () = control(operator.clone()) => anyhow::bail!("the controller has ended"),
        }
    }
}

async fn control(operator: Arc<Operator>) {
    let streaming = watcher::Config::default().streaming_lists();
    Controller::new_with(operator.promotions.clone(), streaming, operator.resource.clone())
        .owns(operator.maps.clone(), watcher::Config::default())
        .run(
            reconcile,
            |_, _, _| Action::requeue(Duration::from_secs(1)),
            operator,
        )
        .for_each(async |result| {
            if let Err(error) = result {
                eprintln!("{error:?}");
            }
        })
        .await;
}

async fn reconcile(
    promotion: Arc<DynamicObject>,
    operator: Arc<Operator>,
) -> Result<Action, finalizer::Error<kube::Error>> {
    finalizer(&operator.promotions, FINALIZER, promotion, |change| {
        handle(change, &operator)
    })
    .await
}

async fn handle(change: finalizer::Event<DynamicObject>, operator: &Operator) -> kube::Result<Action> {
    match change {
        finalizer::Event::Apply(promotion) => publish(&promotion, operator).await?,
        finalizer::Event::Cleanup(promotion) => record(&promotion, "Withdrawn", None, operator).await?,
    }
    Ok(Action::await_change())
}

async fn publish(promotion: &DynamicObject, operator: &Operator) -> kube::Result<()> {
    let name = promotion.name_any();
    let spec = &promotion.data["spec"];
    let banner = format!(
        "{}: {} %",
        spec["banner"].as_str().unwrap_or_default(),
        spec["percent"]
    );
    let map = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": name, "ownerReferences": [promotion.controller_owner_ref(&operator.resource)] },
        "data": { "banner": banner },
    });
    let apply = PatchParams::apply(NAME).force();
    operator.maps.patch(&name, &apply, &Patch::Apply(map)).await?;
    record(promotion, "Published", Some(banner), operator).await?;

    let status = json!({
        "apiVersion": operator.resource.api_version,
        "kind": operator.resource.kind,
        "status": { "observedGeneration": promotion.metadata.generation, "operator": operator.instance },
    });
    operator
        .promotions
        .patch_status(&name, &apply, &Patch::Apply(status))
        .await?;
    Ok(())
}

async fn record(
    promotion: &DynamicObject,
    reason: &str,
    note: Option<String>,
    operator: &Operator,
) -> kube::Result<()> {
    let event = Event {
        type_: EventType::Normal,
        reason: reason.to_owned(),
        note,
        action: "Reconcile".to_owned(),
        secondary: None,
    };
    operator
        .recorder
        .publish(&event, &promotion.object_ref(&operator.resource))
        .await
}
