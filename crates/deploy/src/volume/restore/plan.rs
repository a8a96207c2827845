//! [`Plan`]: the objects that a restore creates, and what it does with each claim and path. Making it changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{anyhow, ensure};
use serde_json::Value;
use skep_api::{ObjectKey, PersistentVolume, well_known::FROM_BACKUP};
use skep_client::Header;
use skep_proto::ExistingFiles;
use skep_volume_backup::{
    NodePath, Source,
    inventory::{Claim, Inventory, PathUse, is_of_docker_driver, pinned_node},
    objects::{self, REVISIONS, Restored},
};

use super::{
    Done, Restore, Selection, adapt,
    decision::{Action, Found, Lineage, Saved, decide},
    existing,
    objects::{find, title},
    placement::Nodes,
};

pub(super) struct Plan<'a> {
    /// In the order of creation.
    pub objects: Vec<Restored<'a>>,
    /// Paths come before their homes.
    pub steps: Vec<Step<'a>>,
}

/// The restore of one claim or path.
pub(super) struct Step<'a> {
    /// In the backup.
    pub source: Source,
    /// In the cluster.
    pub target: Source,
    /// Empty for a volume that several nodes reach.
    pub node: String,
    pub role: Role<'a>,
    pub found: Found,
    pub action: Action,
}

pub(super) enum Role<'a> {
    /// A claim that gets a new volume in the place of this one.
    Provisioned(&'a PersistentVolume),
    /// A stack's home, with its volume in the backup. It waits, and its services with it, until its paths have their data.
    Home(&'a PersistentVolume),
    /// A claim whose volume people manage; true if it leads to the same place as in the backup.
    HandMade(bool),
    /// With the homes of its services.
    Path(BTreeSet<ObjectKey>),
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
        adapt::drop_pruned(ctx, &mut objects).await?;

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
        Ok(Self { objects, steps: all })
    }

    /// The dry run.
    pub(super) async fn print(&self, restore: Restore<'_>) -> anyhow::Result<Done> {
        let ctx = restore.ctx;
        let mut done = Done::default();
        for object in self
            .objects
            .iter()
            .filter(|object| !REVISIONS.contains(&object.kind()))
        {
            if find(ctx, object)
                .await
                .is_some_and(|live| !Header::of(&live).is_deleting())
            {
                done.present += 1;
            } else {
                done.created += 1;
                ctx.print(&format!("create   {}\n", title(object)))?;
            }
        }
        for step in &self.steps {
            let verb = match &step.action {
                Action::Fail(why) => {
                    done.fail(ctx, &anyhow!("{}: {why}", step.target));
                    continue;
                }
                _ if matches!(step.role, Role::Home(_)) => continue,
                Action::Fill | Action::Refill => "fill",
                Action::Replace => "replace",
                Action::Compare => "compare",
                Action::Keep => "keep",
            };
            if step.action != Action::Keep {
                done.count_filled(&step.target);
            }
            let place = step
                .volume()
                .map(|_| format!(" on node {}", step.node))
                .unwrap_or_default();
            let pods = if step.action.stops_pods() {
                "; its pods are replaced"
            } else {
                ""
            };
            ctx.print(&format!("{verb:<8} {}{place}{pods}\n", step.target))?;
        }
        Ok(done)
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

impl<'a> Step<'a> {
    /// For a claim that gets a new volume: its volume in the backup.
    pub(super) fn volume(&self) -> Option<&'a PersistentVolume> {
        match self.role {
            Role::Provisioned(volume) | Role::Home(volume) => Some(volume),
            Role::HandMade(_) | Role::Path(_) => None,
        }
    }

    /// True for a path of the services of this home.
    pub(super) fn has_home(&self, home: &Self) -> bool {
        matches!((&self.role, &home.source), (Role::Path(homes), Source::Claim(key)) if homes.contains(key))
    }

    /// With the node in the backup; `None` for a claim that had no data, or that finds it outside the cluster again.
    fn of_claim(restore: Restore<'_>, key: &ObjectKey, claim: &Claim<'a>) -> Option<Self> {
        let Restore {
            ctx, backup, options, ..
        } = restore;
        let source = Source::Claim(key.clone());
        let volume = claim
            .volume
            .filter(|volume| volume.is_usable() || volume.metadata.annotations.contains_key(FROM_BACKUP))?;
        let role = match (volume.manager(), volume.external()) {
            _ if is_of_docker_driver(volume) => return None,
            (Some(_), _) if claim.is_home => Role::Home(volume),
            (Some(_), _) => Role::Provisioned(volume),
            _ if !backup.has(&source) => return None,
            (_, driver) if options.is_renamed() || driver.is_some() && options.class.is_some() => {
                Role::Provisioned(volume)
            }
            (_, Some(_)) => {
                ctx.warn(format_args!("{source} has a volume that skep did not provision: its data is left as it is; with --class, a deleted claim gets a new one with the backup's"));
                return None;
            }
            (_, None) => Role::HandMade(true),
        };
        let target = match &options.only {
            Some(Selection::Claim(_, to)) => Source::Claim(to.clone()),
            _ => source.clone(),
        };
        let node = volume
            .manager()
            .or(pinned_node(volume))
            .unwrap_or_default()
            .to_owned();
        Some(Self {
            source,
            target,
            node,
            role,
            found: Found::Absent,
            action: Action::Keep,
        })
    }

    async fn of_path(
        restore: Restore<'_>,
        nodes: &Nodes,
        path: &NodePath,
        used: &PathUse,
        claims: &[Self],
    ) -> anyhow::Result<Self> {
        let options = restore.options;
        let source = Source::Path(path.clone());
        let home = claims
            .iter()
            .find(|claim| matches!(&claim.source, Source::Claim(key) if used.homes.contains(key)));
        let node = home
            .map_or(nodes.successor(&path.node), |home| &home.node)
            .to_owned();
        let mut target = NodePath {
            node: node.clone(),
            ..path.clone()
        };
        if let Some(Selection::Path(_, to)) = &options.only {
            target.path.clone_from(to);
        }
        let target = Source::Path(target);
        let is_same_place = nodes.is_same(&path.node, &node) && !options.is_renamed();
        let found = match home.map(|home| &home.found) {
            Some(Found::Empty(lineage) | Found::Files(lineage)) => {
                existing::data(restore, &target, *lineage).await
            }
            Some(away @ Found::Unreachable(_)) if options.existing != ExistingFiles::SetAside => away.clone(),
            idle => match existing::data(restore, &target, Lineage::New).await {
                Found::Files(_) if is_same_place && matches!(idle, None | Some(Found::Absent)) => {
                    Found::Files(Lineage::Continued)
                }
                Found::Files(_) => Found::Unattended,
                other => other,
            },
        };
        let saved = existing::saved(restore, &source, &found).await?;
        let action = match decide(&found, saved, options.existing, true) {
            Action::Refill if home.is_none_or(|home| home.found == Found::Absent) => Action::Fill,
            action => insist(restore, action),
        };
        Ok(Self {
            source,
            target,
            node,
            role: Role::Path(used.homes.clone()),
            found,
            action,
        })
    }

    async fn decide_claim(&self, restore: Restore<'_>, paths: &[Self]) -> anyhow::Result<Action> {
        let existing = restore.options.existing;
        if !matches!(self.role, Role::Home(_)) {
            let saved = existing::saved(restore, &self.source, &self.found).await?;
            return Ok(insist(restore, decide(&self.found, saved, existing, false)));
        }
        let own = || paths.iter().filter(|path| path.has_home(self));
        Ok(match &self.found {
            Found::Empty(_) | Found::Files(_) => {
                // Services that run are stopped only if they can start again.
                let can_start = own().all(|path| !matches!(path.action, Action::Fail(_)));
                if can_start && own().any(|path| path.action.stops_pods()) {
                    Action::Refill
                } else {
                    Action::Keep
                }
            }
            found => decide(found, Saved::Empty, existing, false),
        })
    }
}

/// Whoever names one claim or path wants its data, so leaving it as it is would be no success.
fn insist(restore: Restore<'_>, action: Action) -> Action {
    match action {
        Action::Keep
            if restore.options.only.is_some() && restore.options.existing == ExistingFiles::Refuse =>
        {
            Action::Fail("it exists: pass --replace, or --to with another name".to_owned())
        }
        action => action,
    }
}
