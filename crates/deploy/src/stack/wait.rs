//! Reports the progress of a stack's services until all are up.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, bail};
use skep_api::duration;
use skep_client::Context;
use tokio::time::{Instant, sleep};

use super::{
    inventory::{Item, WORKLOADS},
    status::{self, Phase, Service},
};

/// The interval between two looks grows with the time waited, within these bounds.
const POLL_MIN: Duration = Duration::from_millis(50);
const POLL_MAX: Duration = Duration::from_secs(1);

/// Waits for the workloads among `wanted`, and reports a line whenever the state of one changes. A `timeout` of 0 is none.
/// `deadlines` limit how long the containers of a service may fail their health check.
pub(super) async fn until_up(
    ctx: &Context,
    stack: &str,
    (wanted, deadlines): (&[Item], &BTreeMap<String, Duration>),
    timeout: Duration,
    quiet: bool,
) -> anyhow::Result<()> {
    let start = Instant::now();
    let mut shown = BTreeMap::new();
    let mut unready = Unready::default();
    loop {
        let services = status::read(ctx, stack).await?;
        let mut waiting = Vec::new();
        let workloads = wanted.iter().filter(|item| item.is_any(&WORKLOADS));
        let containers = workloads.flat_map(|item| {
            item.containers()
                .iter()
                .map(move |container| (&item.id, container.name.as_str()))
        });
        for (id, name) in containers {
            let service = services
                .iter()
                .find(|service| service.workload.id == *id && service.name() == name);
            let service = service.with_context(|| format!("{id} has been deleted"))?;
            let (phase, line) = progress(service);
            if let Some(deadline) = deadlines.get(name)
                && let Some(pod) = unready.longer_than(*deadline, service)
            {
                bail!(
                    "{name} is unhealthy: it has failed its health check for {}, and goes on running\n  see `skep describe pod {pod} -n {stack}`",
                    duration::human(*deadline)
                );
            }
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

/// Since when containers have been seen to run without being ready, by their ids. The nodes' clocks may differ from this one.
#[derive(Default)]
struct Unready(BTreeMap<String, Instant>);

impl Unready {
    /// Takes note of a service's containers, and returns the pod of one that has been unready for longer.
    fn longer_than<'a>(&mut self, deadline: Duration, service: &'a Service) -> Option<&'a str> {
        let mut overdue = None;
        for pod in service.current_pods() {
            let Some(status) = service.status_in(pod) else {
                continue;
            };
            let id = status.container_id.as_str();
            if status.ready || status.state.running.is_none() {
                self.0.remove(id);
            } else if self.0.entry(id.to_owned()).or_insert_with(Instant::now).elapsed() > deadline {
                overdue = Some(pod.id.name.as_str());
            }
        }
        overdue
    }
}

fn progress(service: &Service) -> (Phase, String) {
    let (phase, state) = service.state();
    let (up, wanted) = service.replicas();
    let ports = service.ports();
    let ports = if phase == Phase::Up && !ports.is_empty() {
        format!(" at {ports}")
    } else {
        String::new()
    };
    (phase, format!("{}: {up}/{wanted} {state}{ports}", service.name()))
}
