//! Chooses the pod behind a name, and resolves its ports.

use anyhow::{Context as _, bail};
use skep_api::{IntOrString, Kind, Pod, PodPhase, Protocol, Service, ServicePort};
use skep_client::{Context, ResourceId, live};

use crate::commands::targets;

/// A running pod, and the Service through which it was found.
pub(super) struct Backend {
    pub(super) pod: Pod,
    service: Option<Service>,
}

/// The numbers of a remote port.
pub(super) struct Ports {
    /// That of the Service, or else of the pod.
    pub(super) exposed: u16,
    pub(super) of_pod: u16,
}

impl Backend {
    /// The most suitable pod; `None` while none is running.
    pub(super) async fn find(ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<Self>> {
        let (pods, service) = if id.kind == Kind::Service {
            let service: Service = live::get_as(ctx, id).await?;
            let labels = Vec::from_iter(
                service
                    .spec
                    .selector
                    .iter()
                    .map(|(key, value)| format!("{key}={value}")),
            );
            if labels.is_empty() {
                bail!("{id} has no selector: name a pod");
            }
            (
                live::list_as(ctx, &id.namespace, &labels.join(",")).await?,
                Some(service),
            )
        } else {
            (targets::selected(ctx, id).await?, None)
        };
        if id.kind == Kind::Pod && pods.iter().all(Pod::is_terminal) {
            bail!("{id} has ended");
        }
        let running = pods
            .into_iter()
            .filter(|pod| pod.status.phase == PodPhase::Running);
        Ok(running.min_by_key(targets::rank).map(|pod| Self { pod, service }))
    }

    pub(super) fn ports(&self, remote: &IntOrString) -> anyhow::Result<Ports> {
        let Some(service) = &self.service else {
            let of_pod = self.pod_port(remote)?;
            return Ok(Ports {
                exposed: of_pod,
                of_pod,
            });
        };
        let port = service_port(service, remote)?;
        Ok(Ports {
            exposed: port.port.try_into()?,
            of_pod: self.pod_port(port.target_port.as_ref().unwrap_or(&IntOrString::Int(port.port)))?,
        })
    }

    fn pod_port(&self, port: &IntOrString) -> anyhow::Result<u16> {
        let name = match port {
            IntOrString::Int(number) => return Ok((*number).try_into()?),
            IntOrString::String(name) => name,
        };
        let mut ports = self
            .pod
            .spec
            .lasting_containers()
            .flat_map(|container| &container.ports);
        let found = ports.find(|port| port.name == *name && port.protocol == Protocol::Tcp);
        let found = found.with_context(|| {
            format!(
                "pod {} has no TCP port named {name}: write its number",
                self.pod.metadata.name
            )
        })?;
        Ok(found.container_port.try_into()?)
    }
}

fn service_port<'a>(service: &'a Service, wanted: &IntOrString) -> anyhow::Result<&'a ServicePort> {
    let tcp = service
        .spec
        .ports
        .iter()
        .filter(|port| port.protocol == Protocol::Tcp);
    let found = tcp.clone().find(|port| match wanted {
        IntOrString::Int(number) => port.port == *number,
        IntOrString::String(name) => port.name == *name,
    });
    found.with_context(|| {
        let known = Vec::from_iter(tcp.map(|port| port.port));
        format!(
            "service {} has no TCP port {wanted}: it has {known:?}",
            service.metadata.name
        )
    })
}
