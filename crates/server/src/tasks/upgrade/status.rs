//! Writes the status of an upgrade: every server its own report, and the leader the plan.

use std::time::Duration;

use skep_api::{MachineUpgrade, Node, Object, Upgrade, UpgradePhase, UpgradeStatus};
use skep_state::{Change, Precondition};
use skep_store::Role;
use skep_upgrade::{Cluster, Machine, SERVER_NAME_ANNOTATION};

use crate::{clock::now, membership::Membership};

/// Returns false if another pass is needed even without a change of the state.
pub(super) async fn update(
    membership: &Membership,
    stored: &Upgrade,
    report: Option<MachineUpgrade>,
) -> bool {
    let mut upgrade = stored.clone();
    if let (Some(home), Some(report)) = (
        &membership.identity,
        report.filter(|report| report.uid == stored.metadata.uid),
    ) {
        upgrade.status.servers.insert(home.member().name, report);
    }
    let is_final = upgrade.status.phase == UpgradePhase::Complete
        && upgrade.status.observed_generation == upgrade.metadata.generation;
    if membership.replica.leads() && !is_final {
        upgrade.status = plan(membership, &upgrade).await;
    }
    if upgrade.status == stored.status {
        return !stored.status.phase.is_in_progress() && stored.status.restarting.is_empty();
    }
    let object = Object::from(upgrade);
    let change = Change {
        only_if: Precondition::of(&object),
        ..Change::update_status(object)
    };
    // After a conflict or an election, the next pass writes again.
    drop(membership.replica.propose("", vec![change]).await);
    false
}

async fn plan(membership: &Membership, upgrade: &Upgrade) -> UpgradeStatus {
    let mut machines = servers(membership, upgrade).await;
    let state = membership.replica.view();
    let now = now();
    let has_own_process = |node: &&Node| !node.metadata.annotations.contains_key(SERVER_NAME_ANNOTATION);
    let nodes = state.list::<Node>(None).filter(has_own_process);
    machines.extend(nodes.map(|node| Machine::node(upgrade, node, now)));
    let cluster = Cluster {
        machines: &machines,
        format: state.format(),
        lineage: membership.replica.store.lineage(),
    };
    let mut status = skep_upgrade::plan(upgrade, cluster);
    let restarts_with_node = membership.identity.is_none()
        && matches!(status.phase, UpgradePhase::Running | UpgradePhase::Waiting)
        && status.restarting.len() > upgrade.status.restarting.len();
    if restarts_with_node && let Err(error) = membership.replica.store.back_up_before_upgrade().await {
        status.restarting.clear();
        status.phase = UpgradePhase::RollingBack;
        status.rollback_cause = format!("cannot back up the state: {error}");
    }
    status
}

async fn servers(membership: &Membership, upgrade: &Upgrade) -> Vec<Machine> {
    if membership.identity.is_none() {
        return Vec::new();
    }
    let members = membership.replica.store.members().await;
    let machines = members.iter().map(|status| Machine {
        votes: status.role == Role::Voter,
        leads: status.leads,
        away: (!status.leads && status.reached.is_none()).then_some(Duration::ZERO),
        ..Machine::server(upgrade, &status.member.name)
    });
    machines.collect()
}
