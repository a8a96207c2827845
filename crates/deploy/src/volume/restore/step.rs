//! One step of a restore: a claim or a path, with its target and its action.

use std::collections::BTreeSet;

use skep_api::{ObjectKey, PersistentVolume, well_known::FROM_BACKUP};
use skep_proto::ExistingFiles;
use skep_volume_backup::{
    NodePath, Source,
    inventory::{Claim, PathUse, is_of_docker_driver, pinned_node},
};

use super::{
    Restore, Selection,
    decision::{Action, BackupContent, Lineage, TargetState, decide},
    existing,
    placement::Nodes,
};

/// The restore of one claim or path.
pub(super) struct Step<'a> {
    /// In the backup.
    pub source: Source,
    /// In the cluster.
    pub target: Source,
    /// Empty for a volume that several nodes reach.
    pub node: String,
    pub role: Role<'a>,
    pub found: TargetState,
    pub action: Action,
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
    pub(super) fn of_claim(restore: Restore<'_>, key: &ObjectKey, claim: &Claim<'a>) -> Option<Self> {
        let Restore { backup, options, .. } = restore;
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
            (_, Some(_)) => return None,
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
            found: TargetState::Absent,
            action: Action::Keep,
        })
    }

    pub(super) async fn of_path(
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
        let is_same_location = nodes.is_same(&path.node, &node) && !options.is_renamed();
        let found = match home.map(|home| &home.found) {
            Some(TargetState::Empty(lineage) | TargetState::Files(lineage)) => {
                existing::data(restore, &target, *lineage).await
            }
            Some(away @ TargetState::Unreachable(_)) if options.existing != ExistingFiles::SetAside => {
                away.clone()
            }
            idle => match existing::data(restore, &target, Lineage::New).await {
                TargetState::Files(_)
                    if is_same_location
                        && matches!(idle, None | Some(TargetState::Absent))
                        && !existing::has_begun_afresh(restore, &target).await =>
                {
                    TargetState::Files(Lineage::Continued)
                }
                TargetState::Files(_) => TargetState::Unattended,
                other => other,
            },
        };
        let saved = existing::saved(restore, &source, &found).await?;
        let action = match decide(&found, saved, (options.existing, options.choice()), true) {
            Action::Refill if home.is_none_or(|home| home.found == TargetState::Absent) => Action::Fill,
            action => require_data(restore, action),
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

    pub(super) async fn decide_claim(&self, restore: Restore<'_>, paths: &[Self]) -> anyhow::Result<Action> {
        let policy = (restore.options.existing, restore.options.choice());
        if !matches!(self.role, Role::Home(_)) {
            let saved = existing::saved(restore, &self.source, &self.found).await?;
            return Ok(require_data(restore, decide(&self.found, saved, policy, false)));
        }
        let own = || paths.iter().filter(|path| path.has_home(self));
        Ok(match &self.found {
            TargetState::Empty(_) | TargetState::Files(_) => {
                // Services that run are stopped only if they can start again.
                let can_start = own().all(|path| !matches!(path.action, Action::Fail(_)));
                if can_start && own().any(|path| path.action.stops_pods()) {
                    Action::Refill
                } else {
                    Action::Keep
                }
            }
            found => decide(found, BackupContent::Empty, policy, false),
        })
    }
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

/// Whoever names one claim or path wants its data, so leaving it as it is would be no success.
fn require_data(restore: Restore<'_>, action: Action) -> Action {
    match action {
        Action::Keep
            if restore.options.only.is_some() && restore.options.existing == ExistingFiles::Refuse =>
        {
            Action::Fail("it exists: pass --replace, or --to with another name".to_owned())
        }
        action => action,
    }
}
