//! Reports the progress of a stack's services until all are healthy, or have started.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, bail};
use skep_api::duration;
use skep_client::Context;
use tokio::time::{Instant, sleep};

use super::{
    Services,
    inventory::{Item, WORKLOADS},
    services::contains,
    status::{Phase, Service, Start},
};

/// The interval between two looks grows with the time waited, within these bounds.
const POLL_MIN: Duration = Duration::from_millis(50);
const POLL_MAX: Duration = Duration::from_secs(1);

/// A port that moves between two services is taken for a moment.
const PORT_TAKEN_MAX: Duration = Duration::from_secs(3);
/// An obstacle to a start counts once it has lasted this long. The first volume of a node takes some seconds.
const STUCK_MAX: Duration = Duration::from_secs(20);
/// A quick start shows no progress.
const SILENCE: Duration = Duration::from_secs(3);

/// The end of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// All services are healthy or complete, as for `docker compose up --wait`.
    Healthy,
    /// All containers have started, as for `docker compose up -d`. Only a dependency has to be healthy.
    Started,
}

/// Waits for the workloads among `wanted`, and reports a line whenever the state of one changes. A `timeout` of 0 is none.
/// `deadlines` limit how long the containers of a service may fail their health check.
pub(super) async fn until(
    goal: Goal,
    ctx: &Context,
    stack: &str,
    wanted: &[Item],
    (deadlines, timeout): (&BTreeMap<String, Duration>, Duration),
    quiet: bool,
) -> anyhow::Result<()> {
    let start = Instant::now();
    let mut shown = BTreeMap::new();
    let mut watch = Watch {
        stack,
        deadlines,
        unready: Unready::default(),
        obstacles: BTreeMap::new(),
    };
    loop {
        let all = Services::read(ctx, stack).await?;
        let services = of_workloads(&all, wanted)?;
        let unstarted = services.iter().filter(|service| service.start() != Start::Done);
        let awaited = Vec::from_iter(unstarted.flat_map(|service| all.dependencies(service)));
        let required = Vec::from_iter(
            services
                .iter()
                .flat_map(|service| all.healthy_dependencies(service)),
        );
        let mut waiting = Vec::new();
        for service in services {
            let (phase, line) = progress(service);
            let is_done = match goal {
                Goal::Healthy => watch.is_healthy(service, phase, &line)?,
                Goal::Started if contains(&required, service) => {
                    watch.has_started(service, true, phase, &line)? && phase == Phase::Up
                }
                Goal::Started => watch.has_started(service, contains(&awaited, service), phase, &line)?,
            };
            let is_shown = goal == Goal::Healthy || !is_done && start.elapsed() > SILENCE;
            if is_shown
                && !quiet
                && shown.insert(service.name().to_owned(), line.clone()).as_ref() != Some(&line)
            {
                ctx.print(&format!("{line}\n"))?;
            }
            waiting.extend((!is_done).then_some(line));
        }
        if waiting.is_empty() {
            return Ok(());
        }
        if !timeout.is_zero() && start.elapsed() >= timeout {
            bail!(
                "stack {stack} is not up after {}:\n  {}",
                duration::human(timeout),
                waiting.join("\n  ")
            );
        }
        sleep((start.elapsed() / 30).clamp(POLL_MIN, POLL_MAX)).await;
    }
}

fn of_workloads<'a>(all: &'a Services<'_>, wanted: &[Item]) -> anyhow::Result<Vec<&'a Service>> {
    let mut services = Vec::new();
    for workload in wanted.iter().filter(|item| item.is_any(&WORKLOADS)) {
        for container in workload.containers() {
            let is_it =
                |service: &&Service| service.workload.id == workload.id && service.name() == container.name;
            let service = all.all().iter().find(is_it);
            services.push(service.with_context(|| format!("service {} has been deleted", container.name))?);
        }
    }
    Ok(services)
}

/// Turns the obstacles that last into errors.
struct Watch<'a> {
    stack: &'a str,
    deadlines: &'a BTreeMap<String, Duration>,
    unready: Unready,
    /// Since when a service has had an obstacle with this limit.
    obstacles: BTreeMap<(String, Duration), Instant>,
}

impl Watch<'_> {
    fn is_healthy(&mut self, service: &Service, phase: Phase, line: &str) -> anyhow::Result<bool> {
        let (stack, name) = (self.stack, service.name());
        if let Some(deadline) = self.deadlines.get(name)
            && let Some(pod) = self.unready.longer_than(*deadline, service)
        {
            bail!(
                "{name} is unhealthy: it has failed its health check for {}, and goes on running\n  see `skep stack logs {stack} {name}`; `skep describe pod {pod} -n {stack}` has the output of the check",
                duration::human(*deadline)
            );
        }
        if phase == Phase::Failed {
            bail!("{line}\n  see `skep stack logs {stack} {name}`");
        }
        self.check_ports(service)?;
        Ok(phase == Phase::Up)
    }

    /// A service that `is_awaited` by one that has not started must not fail either.
    fn has_started(
        &mut self,
        service: &Service,
        is_awaited: bool,
        phase: Phase,
        line: &str,
    ) -> anyhow::Result<bool> {
        let (stack, name) = (self.stack, service.name());
        let start = service.start();
        if let Start::Failed(why) = &start {
            bail!("service {name} cannot start: {why}");
        }
        if is_awaited {
            self.is_healthy(service, phase, line)?;
        }
        if self.lasts(
            name,
            STUCK_MAX,
            start == Start::Stuck || is_awaited && service.keeps_failing(),
        ) {
            bail!("{line}\n  stack {stack} is not up: see `skep stack ps {stack}`");
        }
        self.check_ports(service)?;
        Ok(start == Start::Done && (service.is_at_rest() || service.closed_port().is_none()))
    }

    fn check_ports(&mut self, service: &Service) -> anyhow::Result<()> {
        let taken = service
            .closed_port()
            .filter(|(is_taken, _)| *is_taken && !service.is_at_rest());
        match (self.lasts(service.name(), PORT_TAKEN_MAX, taken.is_some()), taken) {
            (true, Some((_, why))) => bail!("service {} cannot publish its ports: {why}", service.name()),
            _ => Ok(()),
        }
    }

    fn lasts(&mut self, name: &str, limit: Duration, holds: bool) -> bool {
        let key = (name.to_owned(), limit);
        if !holds {
            self.obstacles.remove(&key);
            return false;
        }
        self.obstacles.entry(key).or_insert_with(Instant::now).elapsed() > limit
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
