//! Stops, starts, restarts and scales the services of a stack.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{anyhow, bail};
use skep_api::{ConditionStatus, Kind, Node, Pod, duration};
use skep_client::{errors, reads};
use skep_deploy_compose::CONTAINER_NAME;
use skep_deploy_plan::stack::words::name_of;

use super::{
    Services,
    inventory::{Item, POLL},
    ports,
    run_state::{has_ended, is_finished, is_stopped},
    running::{self, is_idle},
    services::contains,
    status::Service,
    wait::{self, Goal},
};

/// In these methods, no names mean all services, and `wait` is as in [`super::DeployOptions`].
impl Services<'_> {
    /// The services that a command without names acts on: the `enabled` ones of the project's files. Without files, a service
    /// that has completed is left out, as it may be the set-up of a profile.
    pub fn by_default(&self, enabled: Option<&BTreeSet<String>>) -> Vec<String> {
        let is_meant = |service: &&Service| match enabled {
            Some(enabled) => enabled.contains(service.name()),
            None => !service.has_completed(),
        };
        let (meant, others): (Vec<&Service>, Vec<&Service>) = self.all.iter().partition(is_meant);
        let why = if enabled.is_some() {
            "not enabled in the files"
        } else {
            "completed"
        };
        for other in others {
            self.ctx.note(format_args!(
                "service {} is left alone ({why}): name it to include it",
                other.name()
            ));
        }
        meant
            .into_iter()
            .map(|service| service.name().to_owned())
            .collect()
    }

    /// Stops services. With `wait`, each is stopped once those that depend on it have ended.
    ///
    /// # Errors
    /// If a name is unknown, the server refuses, or the pods do not end in time.
    pub async fn stop(&self, names: &[String], wait: Option<Duration>) -> anyhow::Result<()> {
        let stopping = self.stop_in_order(self.select(names)?, wait.is_some());
        let Some(limit) = wait.filter(|limit| !limit.is_zero()) else {
            return stopping.await;
        };
        let time = duration::human(limit);
        let stack = self.stack;
        let late = |_| anyhow!("pods still run after {time}: see `skep stack ps {stack}`");
        tokio::time::timeout(limit, stopping).await.map_err(late)?
    }

    /// Starts the services that are stopped or have ended, and likewise their dependencies.
    ///
    /// # Errors
    /// If a name is unknown, the server refuses, or the services do not come up.
    pub async fn start(&self, names: &[String], wait: Option<Duration>) -> anyhow::Result<()> {
        let named = self.select(names)?;
        self.start_dependencies(&named).await?;
        self.start_all(&named).await?;
        self.wait_for(&named, wait).await
    }

    /// Replaces the pods of services, according to their `update_config`; starts those that do not run.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub async fn restart(&self, names: &[String], wait: Option<Duration>) -> anyhow::Result<()> {
        let named = self.select(names)?;
        self.start_dependencies(&named).await?;
        for service in &named {
            let is_down = is_stopped(&service.workload) || service.pods.iter().all(has_ended);
            if is_down && service.workload.id.kind != Kind::Job {
                self.start_all(&[service]).await?;
            } else {
                running::replace_pods(self.ctx, &service.workload).await?;
                self.report(service, "restarted");
            }
        }
        self.wait_for(&named, wait).await
    }

    /// Sets the replicas of services, which also starts them. Changes nothing unless all can be scaled.
    ///
    /// # Errors
    /// If a service cannot have that many replicas, and as [`Self::start`].
    pub async fn scale(&self, counts: &[(String, u32)], wait: Option<Duration>) -> anyhow::Result<()> {
        let mut growing = Vec::new();
        for (name, count) in counts {
            self.check_scale(self.get(name)?, *count).await?;
            growing.extend((*count > 0).then_some(self.get(name)?));
        }
        let named = self.select(&Vec::from_iter(counts.iter().map(|(name, _)| name.clone())))?;
        ports::check_start(self.ctx, self.stack, &growing).await?;
        self.start_dependencies(&growing).await?;
        running::replace_ended_pods(self.ctx, self.stack, &growing).await?;
        for (name, count) in counts {
            let service = self.get(name)?;
            running::resume(self.ctx, &service.workload, Some((*count).into())).await?;
            self.report(service, &format!("scaled to {count}"));
        }
        self.wait_for(&named, wait).await
    }

    /// New pods wait for their dependencies, so these have to run. A Job that is complete stays so.
    pub(super) async fn start_dependencies(&self, services: &[&Service]) -> anyhow::Result<()> {
        let mut needed = self.with_dependencies(services);
        needed.retain(|other| !contains(services, other));
        self.start_incomplete(needed).await
    }

    pub(super) async fn start_incomplete(&self, mut needed: Vec<&Service>) -> anyhow::Result<()> {
        needed.retain(|service| {
            service
                .workload
                .condition("Complete", ConditionStatus::True)
                .is_none()
        });
        self.start_all(&needed).await
    }

    async fn start_all(&self, services: &[&Service]) -> anyhow::Result<()> {
        ports::check_start(self.ctx, self.stack, services).await?;
        running::replace_ended_pods(self.ctx, self.stack, services).await?;
        for service in services {
            let workload = &service.workload;
            if is_finished(workload) {
                running::run_again(self.ctx, workload).await?;
            } else if is_stopped(workload) {
                running::resume(self.ctx, workload, None).await?;
            } else if !is_idle(service) {
                continue;
            }
            self.report(service, "started");
        }
        Ok(())
    }

    /// `left` has dependencies first.
    async fn stop_in_order(&self, mut left: Vec<&Service>, waits: bool) -> anyhow::Result<()> {
        while let Some(&last) = left.last() {
            let mut needed: Vec<&Service> = left
                .iter()
                .flat_map(|service| self.dependencies(service))
                .collect();
            // Ends the loop also if the gates have been edited into a cycle.
            needed.retain(|service| !contains(&[last], service));
            let wave;
            (left, wave) = left
                .into_iter()
                .partition::<Vec<_>, _>(|service| contains(&needed, service));
            for service in &wave {
                running::stop(self.ctx, &service.workload).await?;
            }
            while waits && self.has_pods(&wave).await? {
                tokio::time::sleep(POLL).await;
            }
            wave.iter().for_each(|service| self.report(service, "stopped"));
        }
        Ok(())
    }

    async fn has_pods(&self, services: &[&Service]) -> anyhow::Result<bool> {
        let is_over = |pod: &Item| pod.get().is_some_and(Pod::is_terminal);
        let now = super::status::read(self.ctx, self.stack).await?;
        Ok(now
            .iter()
            .any(|service| contains(services, service) && !service.pods.iter().all(is_over)))
    }

    async fn check_scale(&self, service: &Service, count: u32) -> anyhow::Result<()> {
        let name = service.name();
        let workload = &service.workload;
        match workload.id.kind {
            Kind::DaemonSet => bail!(
                "service {name} is global, with one pod on each node: remove `mode: global` to scale it"
            ),
            Kind::Job => {
                bail!("service {name} is a job: write `deploy.replicas` in its file, and deploy again")
            }
            _ if count <= 1 => return Ok(()),
            _ => {}
        }
        if let Some(container) = workload.annotation(CONTAINER_NAME) {
            bail!(
                "service {name} has the `container_name` {container}, which only one container can have: remove it to scale the service"
            );
        }
        let ports = workload
            .containers()
            .iter()
            .flat_map(|container| &container.ports);
        if let Some(port) = ports.map(|port| port.host_port).find(|port| *port != 0)
            && let Some(nodes) = errors::if_permitted(reads::list::<Node>(self.ctx).await)?
            && nodes.len() < count as usize
        {
            bail!(
                "each replica of {name} needs port {port} of a node of its own, and the cluster has {}: publish the port without an address or `mode: host`",
                nodes.len()
            );
        }
        Ok(())
    }

    async fn wait_for(&self, services: &[&Service], wait: Option<Duration>) -> anyhow::Result<()> {
        let Some(timeout) = wait else { return Ok(()) };
        let workloads: Vec<Item> = services.iter().map(|service| service.workload.clone()).collect();
        let limits = (&BTreeMap::new(), timeout);
        wait::until(Goal::Healthy, self.ctx, self.stack, &workloads, limits, false).await
    }

    /// On standard error: the output of a one-off command stays its own.
    fn report(&self, service: &Service, word: &str) {
        self.ctx
            .note(format_args!("{} {word}", name_of(&service.workload)));
    }
}
