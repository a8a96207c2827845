//! `skep tree`: an object with everything that it owns, and their events.

mod events;
mod state;

use std::{collections::BTreeMap, process::ExitCode};

use clap::Args;
use skep_api::{Event, Kind, Object};
use skep_client::{
    Context, live,
    reads::{self, Listing},
};
pub(super) use state::of_pod as pod_state;

use crate::{
    args::Selection,
    output::{self, Table},
};

/// Arguments of `skep tree`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep tree deployment/web
  skep tree cronjob/backup --events")]
pub(crate) struct TreeArgs {
    #[command(flatten)]
    selection: Selection,
    /// Add the latest events of all these objects, equal ones merged
    #[arg(long)]
    events: bool,
    /// The most objects below each owner, and the most events; 0 for all
    #[arg(long, value_name = "NUMBER", default_value_t = 30)]
    limit: usize,
}

/// An object and its dependents.
struct Tree {
    object: Object,
    children: Vec<Self>,
}

/// Prints a tree for each selected object.
///
/// # Errors
/// If an object does not exist, or the server cannot be reached.
pub(crate) async fn run(args: TreeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    for (index, id) in args.selection.resolve(ctx).await?.iter().enumerate() {
        let tree = Tree::read(ctx, Object::from_document(id.kind, reads::get(ctx, id).await?)?).await?;
        let gap = if index == 0 { "" } else { "\n" };
        output::write(&format!("{gap}{}", tree.render(limit)))?;
        if args.events {
            let all = live::list_as::<Event>(ctx, &id.namespace, "").await?;
            let merged = events::merged(all, &tree.uids().into_iter().collect(), limit);
            output::write(&format!("\n{}", super::events::table(&merged)))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The kinds that controllers create below an object of this kind, at any depth.
fn kinds_below(kind: Kind) -> &'static [Kind] {
    match kind {
        Kind::Deployment => &[Kind::ReplicaSet, Kind::Job, Kind::Pod],
        Kind::StatefulSet => &[
            Kind::ControllerRevision,
            Kind::Job,
            Kind::PersistentVolumeClaim,
            Kind::Pod,
        ],
        Kind::DaemonSet => &[Kind::ControllerRevision, Kind::Job, Kind::Pod],
        Kind::CronJob => &[Kind::Job, Kind::Pod],
        Kind::ReplicaSet | Kind::ReplicationController | Kind::Job => &[Kind::Pod],
        Kind::Service | Kind::Endpoints => &[Kind::Endpoints, Kind::EndpointSlice],
        Kind::Ingress => &[Kind::Certificate],
        Kind::ExternalSecret | Kind::SealedSecret => &[Kind::Secret],
        Kind::Custom(_) if ["ExternalSecret", "SealedSecret"].contains(&kind.as_str()) => &[Kind::Secret],
        Kind::Custom(_) => &[
            Kind::ConfigMap,
            Kind::PersistentVolumeClaim,
            Kind::Service,
            Kind::Ingress,
            Kind::Deployment,
            Kind::StatefulSet,
            Kind::DaemonSet,
            Kind::CronJob,
            Kind::ReplicaSet,
            Kind::Job,
            Kind::Pod,
        ],
        _ => &[],
    }
}

impl Tree {
    async fn read(ctx: &Context, root: Object) -> anyhow::Result<Self> {
        let mut objects = Vec::new();
        for kind in kinds_below(root.kind()) {
            for document in Listing::new(*kind, &root.meta().namespace).objects(ctx).await? {
                objects.push(Object::from_value(document)?);
            }
        }
        Ok(Self::of(root, &objects))
    }

    fn of(root: Object, objects: &[Object]) -> Self {
        let mut owned: BTreeMap<&str, Vec<&Object>> = BTreeMap::new();
        for object in objects {
            for owner in &object.meta().owner_references {
                owned.entry(&owner.uid).or_default().push(object);
            }
        }
        Self::take(root, &mut owned)
    }

    /// Each owner's dependents are taken once, so a cycle of owners ends.
    fn take(object: Object, owned: &mut BTreeMap<&str, Vec<&Object>>) -> Self {
        let mut children = owned.remove(object.meta().uid.as_str()).unwrap_or_default();
        // The limit cuts off healthy pods first.
        children.sort_by_key(|child| matches!(child, Object::Pod(pod) if pod.is_ready()));
        let children = children
            .into_iter()
            .map(|child| Self::take(child.clone(), owned))
            .collect();
        Self { object, children }
    }

    fn uids(&self) -> Vec<&str> {
        let below = self.children.iter().flat_map(Self::uids);
        below.chain([self.object.meta().uid.as_str()]).collect()
    }

    fn render(&self, limit: usize) -> String {
        let mut table = Table::new(["NAME", "STATE"]);
        table.push([self.name(), state::of(&self.object, None)]);
        self.rows("", limit, &mut table);
        table.render()
    }

    fn rows(&self, indent: &str, limit: usize, table: &mut Table) {
        for (index, child) in self.children.iter().enumerate().take(limit) {
            let (branch, below) = if index + 1 == self.children.len() {
                ("└─ ", "   ")
            } else {
                ("├─ ", "│  ")
            };
            table.push([
                format!("{indent}{branch}{}", child.name()),
                state::of(&child.object, self.object.rollout()),
            ]);
            child.rows(&format!("{indent}{below}"), limit, table);
        }
        if self.children.len() > limit {
            table.push([
                format!("{indent}└─ and {} more", self.children.len() - limit),
                "see --limit".to_owned(),
            ]);
        }
    }

    fn name(&self) -> String {
        format!("{}/{}", self.object.kind().singular(), self.object.meta().name)
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_api::rollout::RolloutStatus;
    use skep_test_kit::{deployment, pod, replica_set};

    use super::*;

    #[test]
    fn the_limit_keeps_unhealthy_pods() {
        let mut web = deployment("web", 3).build();
        web.status.rollout = Some(RolloutStatus {
            revision: "web-b".to_owned(),
            stable_revision: "web-a".to_owned(),
            ..RolloutStatus::default()
        });
        let set = replica_set("web-a", 3).owned_by(&web).build();
        let pod = |name| pod(name).owned_by(&set).node("n1");
        let objects = [
            set.clone().into(),
            replica_set("web-b", 0).owned_by(&web).object(),
            replica_set("other", 1).object(),
            pod("web-a-1").ready().object(),
            pod("web-a-2").ready().object(),
            pod("web-a-3")
                .waiting("ImagePullBackOff", "no such image")
                .object(),
        ];
        expect![[r#"
            NAME                  STATE
            deployment/web        0/3 ready, Progressing
            ├─ replicaset/web-a   0/3 ready, stable
            │  ├─ pod/web-a-3     container main waits, ImagePullBackOff: no such image
            │  ├─ pod/web-a-1     ready on n1
            │  └─ and 1 more      see --limit
            └─ replicaset/web-b   0/0 ready, current
        "#]]
        .assert_eq(&Tree::of(web.into(), &objects).render(2));
    }

    #[test]
    fn a_cycle_of_owners_ends() {
        let own = pod("a").owned_by(&pod("a").build()).object();
        assert_eq!(Tree::of(own.clone(), &[own]).uids().len(), 2);
    }
}
