//! Writes the status of an upgrade: every server its own report, and the leader the plan.

use std::time::Duration;

use skep_api::{MachineUpgrade, Node, Object, Upgrade, UpgradePhase, UpgradeStatus};
use skep_state::{Change, Precondition};
use skep_store::Role;
use skep_upgrade::{Cluster, Machine};

use crate::{clock::now, core::Core};

/// Returns false if another pass is needed even without a change of the state.
pub(super) async fn update(core: &Core, stored: &Upgrade, report: Option<MachineUpgrade>) -> bool {
    let mut upgrade = stored.clone();
    if let (Some(home), Some(report)) = (
        &core.home,
        report.filter(|report| report.uid == stored.metadata.uid),
    ) {
        upgrade.status.servers.insert(home.member().name, report);
    }
    let is_final = upgrade.status.phase == UpgradePhase::Complete
        && upgrade.status.observed_generation == upgrade.metadata.generation;
    if core.leads() && !is_final {
        upgrade.status = plan(core, &upgrade).await;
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
    drop(core.propose("", vec![change]).await);
    false
}

async fn plan(core: &Core, upgrade: &Upgrade) -> UpgradeStatus {
    let mut machines = servers(core, upgrade).await;
    let (state, now) = (core.view(), now());
    machines.extend(
        state
            .list::<Node>(None)
            .map(|node| Machine::node(upgrade, node, now)),
    );
    let cluster = Cluster {
        machines: &machines,
        format: state.format(),
        lineage: core.store.lineage(),
    };
    let mut status = skep_upgrade::plan(upgrade, cluster);
    let restarts_with_node = core.home.is_none()
        && matches!(status.phase, UpgradePhase::Running | UpgradePhase::Waiting)
        && status.restarting.len() > upgrade.status.restarting.len();
    if restarts_with_node && let Err(error) = core.store.back_up_before_upgrade().await {
        status.restarting.clear();
        status.phase = UpgradePhase::RollingBack;
        status.rollback_cause = format!("cannot back up the state: {error}");
    }
    status
}

async fn servers(core: &Core, upgrade: &Upgrade) -> Vec<Machine> {
    if core.home.is_none() {
        return Vec::new();
    }
    let members = core.store.members().await;
    let machines = members.iter().map(|status| Machine {
        votes: status.role == Role::Voter,
        leads: status.leads,
        away: (!status.leads && status.reached.is_none()).then_some(Duration::ZERO),
        ..Machine::server(upgrade, &status.member.name)
    });
    machines.collect()
}
