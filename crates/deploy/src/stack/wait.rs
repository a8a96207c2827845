//! Reports the progress of a stack's services until all are up.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, bail};
use skep_api::duration;
use skep_client::Context;
use tokio::time::{Instant, sleep};

use super::{
    inventory::{Item, WORKLOADS, items, text},
    status::{self, Phase, Service},
};

/// The interval between two looks grows with the time waited, within these bounds.
const POLL_MIN: Duration = Duration::from_millis(50);
const POLL_MAX: Duration = Duration::from_secs(1);

/// Waits for the workloads among `wanted`, and reports a line whenever the state of one changes. A `timeout` of 0 is none.
pub(super) async fn until_up(
    ctx: &Context,
    stack: &str,
    wanted: &[Item],
    timeout: Duration,
    quiet: bool,
) -> anyhow::Result<()> {
    let (start, mut shown) = (Instant::now(), BTreeMap::new());
    loop {
        let (services, mut waiting) = (status::read(ctx, stack).await?, Vec::new());
        let workloads = wanted.iter().filter(|item| item.is_any(&WORKLOADS));
        let containers = workloads.flat_map(|item| {
            items(&item.object["spec"]["template"]["spec"]["containers"])
                .map(move |container| (&item.id, text(&container["name"])))
        });
        for (id, name) in containers {
            let service = services
                .iter()
                .find(|service| service.workload.id == *id && service.name() == name);
            let (phase, line) = progress(service.with_context(|| format!("{id} has been deleted"))?);
            match phase {
                Phase::Up => {}
                Phase::Waiting => waiting.push(line.clone()),
                Phase::Failed => bail!("{line}\n  see `skep stack logs {stack} {name}`"),
            }
            if !quiet && shown.insert(name, line.clone()).as_ref() != Some(&line) {
                ctx.print(&format!("{line}\n"))?;
            }
        }
        if waiting.is_empty() {
            return Ok(());
        }
        if !timeout.is_zero() && start.elapsed() >= timeout {
            bail!(
                "stack {stack} is not up after {}; the cluster keeps trying:\n  {}",
                duration::human(timeout),
                waiting.join("\n  ")
            );
        }
        sleep((start.elapsed() / 30).clamp(POLL_MIN, POLL_MAX)).await;
    }
}

fn progress(service: &Service) -> (Phase, String) {
    let ((phase, state), (up, wanted), ports) = (service.state(), service.replicas(), service.ports());
    let ports = if phase == Phase::Up && !ports.is_empty() {
        format!(" at {ports}")
    } else {
        String::new()
    };
    (phase, format!("{}: {up}/{wanted} {state}{ports}", service.name()))
}
