//! [`Plan`]: the objects that a restore creates, and what it does with each claim and path. Making it changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{anyhow, ensure};
use serde_json::Value;
use skep_api::ObjectKey;
use skep_client::Header;
use skep_volume_backup::{
    NodePath, Source,
    inventory::{Inventory, PathUse},
    objects::{self, REVISIONS, Restored},
};

use super::{
    Restore, RestoreCounts, adapt,
    applications::SavedApplications,
    decision::Action,
    existing,
    objects::{find, name_for},
    placement::Nodes,
    step::{Role, Step},
    unfilled::Unfilled,
};

pub(super) struct Plan<'a> {
    /// In the order of creation.
    pub objects: Vec<Restored<'a>>,
    /// Paths come before their homes.
    pub steps: Vec<Step<'a>>,
    /// The claims that no step fills.
    pub unfilled: Vec<Unfilled>,
    pub applications: SavedApplications,
}

impl<'a> Plan<'a> {
    pub(super) async fn of(
        restore: Restore<'_>,
        saved: &'a [Value],
        inventory: &Inventory<'a>,
    ) -> anyhow::Result<Self> {
        let Restore {
            ctx, backup, options, ..
        } = restore;
        ensure!(
            options.only.is_none() || backup.sources().any(|source| options.covers(source)),
            "backup {} lacks that claim or path: --dry-run without --claim and --path lists those that it has",
            backup.label.name
        );
        let paths = Vec::from_iter(inventory.paths.iter().filter(|(path, used)| {
            let source = Source::Path((*path).clone());
            options.covers(&source) && (backup.has(&source) || !used.homes.is_empty())
        }));
        let is_unmounted =
            |source: &&Source| matches!(source, Source::Path(path) if !inventory.paths.contains_key(path));
        for source in backup
            .sources()
            .filter(is_unmounted)
            .filter(|source| options.covers(source))
        {
            ctx.warn(format_args!(
                "{source} is not restored: the namespace's pod security level lets no pod mount it"
            ));
        }
        let is_home_of_path =
            |key: &ObjectKey| !options.is_renamed() && paths.iter().any(|(_, used)| used.homes.contains(key));
        let claims = inventory
            .claims
            .iter()
            .filter(|(key, _)| options.covers(&Source::Claim((*key).clone())) || is_home_of_path(key));
        let mut steps = Vec::from_iter(claims.filter_map(|(key, claim)| Step::of_claim(restore, key, claim)));

        let provisioned = saved.iter().filter(|object| {
            Header::of(object)
                .annotation(skep_api::well_known::VOLUME_NODE)
                .is_some()
        });
        let provisioned = provisioned.filter(|object| objects::own_kind(object) == "PersistentVolume");
        let mut renewed = BTreeSet::from_iter(provisioned.map(|volume| Header::of(volume).name()));
        renewed.extend(
            steps
                .iter()
                .filter_map(|step| Some(step.volume()?.metadata.name.as_str())),
        );
        let mut objects = objects::plan(saved, options.namespace.as_deref(), &renewed);
        ensure!(
            !objects.is_empty(),
            "backup {} has no namespace {}: see `skep backup ls` for older ones",
            backup.label.name,
            ctx.namespace()
        );
        adapt::select(options, &mut objects, &steps);
        if !options.dry_run {
            existing::await_deletions(ctx, &objects).await?;
        }
        let applications = SavedApplications::of(saved)?;
        applications.put_children_first(&mut objects);
        applications.drop_pruned(ctx, &mut objects).await?;

        let mut nodes = Nodes::list(restore, saved).await?;
        survey_claims(restore, inventory, &mut nodes, &mut steps, &paths).await?;
        let mut all = Vec::new();
        for (path, used) in paths {
            all.push(Step::of_path(restore, &nodes, path, used, &steps).await?);
        }
        for step in &mut steps {
            step.action = step.decide_claim(restore, &all).await?;
        }
        for path in all.iter_mut().filter(|path| path.action.stops_pods()) {
            if steps
                .iter()
                .any(|home| path.has_home(home) && home.action == Action::Keep)
            {
                path.action = Action::Fail(
                    "its services are not stopped while another of their paths fails: settle that first"
                        .to_owned(),
                );
            }
        }
        all.extend(steps);
        adapt::to_cluster(restore, &mut objects, &all, &nodes).await?;
        let mut unfilled = Unfilled::of_drivers(restore, inventory, &all).await?;
        unfilled.extend(Unfilled::of_deleted_namespaces(restore, saved));
        Ok(Self {
            objects,
            steps: all,
            unfilled,
            applications,
        })
    }

    /// The dry run.
    pub(super) async fn print(&self, restore: Restore<'_>) -> anyhow::Result<RestoreCounts> {
        let ctx = restore.ctx;
        let mut counts = RestoreCounts::default();
        for object in self
            .objects
            .iter()
            .filter(|object| !REVISIONS.contains(&object.kind()))
        {
            if find(ctx, object)
                .await
                .is_some_and(|live| !Header::of(&live).is_deleting())
            {
                counts.present += 1;
            } else {
                counts.created += 1;
                if let Some(name) = name_for(restore.options, object) {
                    ctx.print(&format!("create   {name}\n"))?;
                }
            }
        }
        for step in &self.steps {
            let name = restore.options.name(&step.target);
            let verb = match &step.action {
                Action::Fail(why) => {
                    counts.fail(ctx, &anyhow!("{name}: {why}"));
                    continue;
                }
                _ if matches!(step.role, Role::Home(_)) => continue,
                Action::Fill | Action::Refill => "fill",
                Action::Replace => "replace",
                Action::Compare => "compare",
                Action::Keep => "keep",
            };
            if step.action != Action::Keep {
                counts.count_filled(&step.target);
            }
            let location = step
                .volume()
                .map_or_default(|_| format!(" on node {}", step.node));
            let pods = match (step.action.stops_pods(), restore.options.is_for_stack) {
                (false, _) => "",
                (true, true) => "; its services restart",
                (true, false) => "; its pods are replaced",
            };
            ctx.print(&format!("{verb:<8} {name}{location}{pods}\n"))?;
        }
        for unfilled in &self.unfilled {
            unfilled.report(ctx, &mut counts);
        }
        Ok(counts)
    }
}

/// Sets what the cluster has of each claim, and its node there.
async fn survey_claims(
    restore: Restore<'_>,
    inventory: &Inventory<'_>,
    nodes: &mut Nodes,
    steps: &mut [Step<'_>],
    paths: &[(&NodePath, &PathUse)],
) -> anyhow::Result<()> {
    let mut present = BTreeMap::new();
    for step in steps.iter_mut() {
        let (Source::Claim(old), Source::Claim(key)) = (&step.source, &step.target) else {
            continue;
        };
        let Some(volume) = inventory.claims[old].volume else {
            continue;
        };
        let (found, node) = existing::claim(restore, nodes, key, volume).await?;
        step.found = found;
        if let Some(node) = node {
            nodes.prefer(&step.node, &node);
            present.insert(step.target.clone(), node);
        }
    }
    let placed = steps
        .iter()
        .filter(|step| step.volume().is_some() || !step.node.is_empty());
    let old = placed
        .map(|step| step.node.as_str())
        .chain(paths.iter().map(|(path, _)| path.node.as_str()));
    nodes.place(&old.collect(), restore.needed_format())?;
    for step in steps {
        let node = present
            .remove(&step.target)
            .unwrap_or_else(|| nodes.successor(&step.node).to_owned());
        match &mut step.role {
            Role::HandMade(_) if step.node.is_empty() => continue,
            Role::HandMade(is_same) => *is_same = nodes.is_same(&step.node, &node),
            _ => {}
        }
        step.node = node;
    }
    Ok(())
}
