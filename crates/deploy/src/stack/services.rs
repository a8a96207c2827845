//! The services of a deployed stack by name, and the dependencies between them.

use anyhow::{Context as _, bail};
use skep_api::stack::{StartCondition, member_name};
use skep_client::Context;

use super::{
    inventory::Item,
    status::{self, Service},
};

/// The services of a stack at one moment.
pub struct Services<'a> {
    pub(super) ctx: &'a Context,
    pub(super) stack: &'a str,
    pub(super) all: Vec<Service>,
}

impl<'a> Services<'a> {
    /// # Errors
    /// If there is no such stack.
    pub async fn read(ctx: &'a Context, stack: &'a str) -> anyhow::Result<Self> {
        let all = status::read(ctx, stack).await?;
        Ok(Self { ctx, stack, all })
    }

    /// As [`Self::read`]; without services if there is no such stack.
    ///
    /// # Errors
    /// If the server refuses.
    pub async fn read_any(ctx: &'a Context, stack: &'a str) -> anyhow::Result<Self> {
        let all = status::read_any(ctx, stack).await?;
        Ok(Self { ctx, stack, all })
    }

    /// All of them, by name.
    pub fn all(&self) -> &[Service] {
        &self.all
    }

    /// The services of these names; all for no names.
    ///
    /// # Errors
    /// If a name is unknown.
    pub fn named(&self, names: &[String]) -> anyhow::Result<Vec<&Service>> {
        if names.is_empty() {
            return Ok(self.all.iter().collect());
        }
        names.iter().map(|name| self.get(name)).collect()
    }

    /// The service of this name in the Compose file.
    ///
    /// # Errors
    /// If the stack has none.
    pub fn get(&self, name: &str) -> anyhow::Result<&Service> {
        self.find(&member_name(name)).with_context(|| {
            let known: Vec<&str> = self.all.iter().map(Service::name).collect();
            format!(
                "stack {} has no service {name}: it has {}",
                self.stack,
                known.join(", ")
            )
        })
    }

    /// The pod of a service's replica, counted from 1; without an index, the first that runs.
    ///
    /// # Errors
    /// If the service's container does not run there.
    pub fn running_pod(&self, name: &str, index: Option<usize>) -> anyhow::Result<&Item> {
        let service = self.get(name)?;
        let stack = self.stack;
        let mut chosen = (1..)
            .zip(service.replica_pods())
            .filter(|(position, _)| index.is_none_or(|index| index == *position));
        match (chosen.find(|(_, pod)| service.runs_in(pod)), index) {
            (Some((_, pod)), _) => Ok(pod),
            (None, Some(index)) => {
                bail!("service {name} runs no replica {index}: see `skep stack ps {stack}`")
            }
            (None, None) => bail!("service {name} is not running: see `skep stack services {stack}`"),
        }
    }

    /// One service for each workload that runs the named ones (all for no names), dependencies first.
    /// Notes the further services that these workloads run.
    pub(super) fn select(&self, names: &[String]) -> anyhow::Result<Vec<&Service>> {
        let named = self.named(names)?;
        for other in self
            .all
            .iter()
            .filter(|other| named.iter().all(|it| it.name() != other.name()))
        {
            if let Some(service) = named.iter().find(|service| share_pods(service, other)) {
                let other = other.name();
                let name = service.name();
                self.ctx.note(format_args!(
                    "this affects {other} too, which runs in the pods of {name}"
                ));
            }
        }
        let mut ordered = self.with_dependencies(&named);
        ordered.retain(|service| contains(&named, service));
        Ok(ordered)
    }

    /// One service for each workload that runs these or what they depend on, dependencies first.
    pub(super) fn with_dependencies<'s>(&'s self, services: &[&'s Service]) -> Vec<&'s Service> {
        let mut seen = Vec::new();
        let mut ordered = Vec::new();
        for service in services {
            self.visit(service, &mut seen, &mut ordered);
        }
        ordered
    }

    fn visit<'s>(
        &'s self,
        service: &'s Service,
        seen: &mut Vec<&'s Service>,
        ordered: &mut Vec<&'s Service>,
    ) {
        if contains(seen, service) {
            return;
        }
        seen.push(service);
        for dependency in self.dependencies(service) {
            self.visit(dependency, seen, ordered);
        }
        ordered.push(service);
    }

    /// The services that the pods of this one wait for.
    pub(super) fn dependencies(&self, service: &Service) -> Vec<&Service> {
        self.awaited_by(&service.workload)
    }

    /// Those of them that have to be healthy or complete.
    pub(super) fn healthy_dependencies(&self, service: &Service) -> Vec<&Service> {
        let template = service.workload.template().into_iter();
        let gates = template.flat_map(|template| &template.spec.scheduling_gates);
        gates
            .filter_map(|gate| StartCondition::of_gate(&gate.name))
            .filter(|(condition, _)| *condition != StartCondition::Started)
            .filter_map(|(_, name)| self.find(name))
            .collect()
    }

    pub(super) fn awaited_by(&self, workload: &Item) -> Vec<&Service> {
        workload
            .template()
            .into_iter()
            .flat_map(|template| &template.spec.scheduling_gates)
            .filter_map(|gate| self.find(StartCondition::of_gate(&gate.name)?.1))
            .collect()
    }

    pub(super) fn find(&self, name: &str) -> Option<&Service> {
        self.all.iter().find(|service| service.name() == name)
    }
}

/// True if one of the services has the workload of this one.
pub(super) fn contains(services: &[&Service], service: &Service) -> bool {
    services.iter().any(|other| share_pods(other, service))
}

fn share_pods(a: &Service, b: &Service) -> bool {
    a.workload.id == b.workload.id
}
