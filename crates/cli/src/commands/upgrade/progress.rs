//! Shows an upgrade, and waits for it while the servers restart.

use std::{process::ExitCode, time::Duration};

use skep_api::{Node, Upgrade, UpgradePhase, UpgradeStep};
use skep_client::{Context, errors::is_connection_lost, reads::list};
use skep_upgrade::Machine;
use tokio::time::{Instant, sleep};

use super::get;
use crate::{
    args::wait::TimeoutArgs,
    commands::ca::now,
    output::{self, Table},
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A single server is away for a failed trial, and then needs this long at most to return.
const RETURN_TIMEOUT: Duration = Duration::from_secs(120);

/// Prints each step until all reachable machines are done, then the report.
pub(super) async fn wait(ctx: &Context, timeout: TimeoutArgs) -> anyhow::Result<ExitCode> {
    timeout
        .limit(
            wait_for_end(ctx),
            "the servers go on, and `skep upgrade status` shows how far they are",
        )
        .await
}

async fn wait_for_end(ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut upgrade = get(ctx).await?;
    let mut shown = String::new();
    while upgrade.status.phase.is_in_progress()
        || upgrade.status.observed_generation < upgrade.metadata.generation
    {
        let line = summary(&upgrade);
        if line != shown && upgrade.status.observed_generation == upgrade.metadata.generation {
            output::write(&line)?;
            shown = line;
        }
        upgrade = poll(ctx, &upgrade).await?;
    }
    let nodes = list(ctx).await?;
    output::write(&report(&upgrade, &nodes))?;
    let is_as_requested = match upgrade.status.phase {
        UpgradePhase::RolledBack => upgrade.spec.rollback,
        UpgradePhase::Complete | UpgradePhase::Waiting => !upgrade.spec.rollback,
        _ => false,
    };
    let has_failure = machines(&upgrade, &nodes).any(|machine| machine.step == UpgradeStep::Failed);
    Ok(if is_as_requested && !has_failure {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

async fn poll(ctx: &Context, last: &Upgrade) -> anyhow::Result<Upgrade> {
    let trial = Duration::from_secs(last.spec.ready_timeout_seconds.unsigned_abs().into());
    let deadline = Instant::now() + trial + RETURN_TIMEOUT;
    loop {
        sleep(POLL_INTERVAL).await;
        match get(ctx).await {
            Err(error) if is_connection_lost(&error) && Instant::now() < deadline => {}
            result => return result,
        }
    }
}

/// A table of all machines, and the upgrade's state.
pub(super) fn report(upgrade: &Upgrade, nodes: &[Node]) -> String {
    let mut table = Table::new(["MACHINE", "POOL", "STEP", "MESSAGE"]);
    for machine in machines(upgrade, nodes) {
        let away = if machine.away.is_some() {
            " (not ready)"
        } else {
            ""
        };
        // A machine stops fetching without another report.
        let is_called_off = matches!(
            upgrade.status.phase,
            UpgradePhase::RolledBack | UpgradePhase::Abandoned
        ) && matches!(
            machine.step,
            UpgradeStep::Pending | UpgradeStep::Fetching | UpgradeStep::Staged
        );
        let (step, message) = match machine.step {
            _ if is_called_off => ("Unchanged".to_owned(), String::new()),
            step => (format!("{step:?}"), machine.message),
        };
        table.push([machine.id, machine.pool, format!("{step}{away}"), message]);
    }
    let cause = match upgrade.status.rollback_cause.as_str() {
        "" => String::new(),
        cause => format!("cause of the rollback: {cause}\n"),
    };
    format!("{}\n{}{cause}", table.render(), summary(upgrade))
}

fn summary(Upgrade { spec, status, .. }: &Upgrade) -> String {
    let separator = if status.message.is_empty() { "" } else { "; " };
    format!(
        "{:?}: {} of {} at {}{separator}{}\n",
        status.phase, status.upgraded, status.machines, spec.version, status.message
    )
}

pub(super) fn machines(upgrade: &Upgrade, nodes: &[Node]) -> impl Iterator<Item = Machine> {
    let servers = upgrade
        .status
        .servers
        .keys()
        .map(|name| Machine::server(upgrade, name));
    servers.chain(nodes.iter().map(|node| Machine::node(upgrade, node, now())))
}

#[cfg(test)]
mod tests {
    use skep_api::MachineUpgrade;

    use super::*;

    #[test]
    fn a_machine_that_was_fetching_when_the_upgrade_was_called_off_is_unchanged() {
        let mut upgrade = Upgrade::default();
        let fetching = MachineUpgrade {
            step: UpgradeStep::Fetching,
            message: "retrying".to_owned(),
            ..MachineUpgrade::default()
        };
        upgrade.status.servers.insert("a".to_owned(), fetching);
        assert!(report(&upgrade, &[]).contains("Fetching"));
        upgrade.status.phase = UpgradePhase::RolledBack;
        let text = report(&upgrade, &[]);
        assert!(text.contains("Unchanged") && !text.contains("retrying"), "{text}");
    }
}
