//! The engine's networks that the pods of stacks share with other containers.

use std::{collections::HashMap, net::IpAddr};

use bollard::{
    Docker as Client,
    models::{
        EndpointIpamConfig, EndpointSettings, Ipam, IpamConfig, NetworkConnectRequest, NetworkCreateRequest,
    },
    query_parameters::InspectNetworkOptions,
};
use skep_agent_runtime::{ContainerSpec, NetworkMode, RuntimeError};
pub(super) use skep_api::marks::ENGINE_BESIDE_POD_NETWORK as BESIDE_POD_NETWORK;
use skep_api::{
    Cidr,
    stack::{EngineNetwork, STACK},
};
use tokio::sync::Mutex;

use super::{error, network};

/// Docker before 28 ignores it.
const INTERFACE_NAME: &str = "com.docker.network.endpoint.ifname";

/// The network that a container is created on. Docker before 25 takes only one.
pub(super) fn first(spec: &ContainerSpec) -> Option<&EngineNetwork> {
    spec.engine_networks
        .first()
        .filter(|_| spec.network == NetworkMode::None)
}

/// Creates a network that is missing, or replaces the stack's own if its subnets have changed.
pub(super) async fn ensure(client: &Client, wanted: &EngineNetwork) -> Result<(), RuntimeError> {
    // Docker before 25 would create two networks of one name.
    static CREATING: Mutex<()> = Mutex::const_new(());
    let _alone = CREATING.lock().await;
    let failed = |failure| about(wanted, failure);
    match client
        .inspect_network(&wanted.name, None::<InspectNetworkOptions>)
        .await
    {
        Ok(found) => {
            let present = Vec::from_iter(network::subnets(&found).into_iter().map(Cidr::parse_lenient));
            if wanted
                .subnets
                .iter()
                .all(|subnet| present.contains(&Cidr::parse_lenient(&subnet.cidr)))
            {
                return Ok(());
            }
            let owner = found.labels.as_ref().and_then(|labels| labels.get(STACK));
            if owner.is_none() || owner != wanted.labels.get(STACK) {
                return Err(refusal(
                    wanted,
                    "has other subnets than the file states: remove it with `docker network rm`",
                ));
            }
            client.remove_network(&wanted.name).await.map_err(failed)?;
        }
        Err(failure) if !error::is_not_found(&failure) => return Err(failed(failure)),
        Err(_) if wanted.subnets.is_empty() && !wanted.addresses.is_empty() => {
            return Err(refusal(
                wanted,
                "is missing on this node: create it with `docker network create --subnet`",
            ));
        }
        Err(_) => {}
    }
    client
        .create_network(request(wanted))
        .await
        .map(drop)
        .map_err(failed)
}

/// Adds the other networks to a container that has not started yet.
pub(super) async fn join(client: &Client, spec: &ContainerSpec, id: &str) -> Result<(), RuntimeError> {
    for (index, network) in spec
        .engine_networks
        .iter()
        .enumerate()
        .skip(first(spec).is_some().into())
    {
        let request = NetworkConnectRequest {
            container: id.to_owned(),
            endpoint_config: Some(endpoint(index, network)),
        };
        match client.connect_network(&network.name, request).await {
            Err(failure) if !failure.to_string().contains("already") => return Err(about(network, failure)),
            _ => {}
        }
    }
    Ok(())
}

pub(super) fn endpoint(index: usize, network: &EngineNetwork) -> EndpointSettings {
    let fixed = |family: fn(&IpAddr) -> bool| {
        network
            .addresses
            .iter()
            .copied()
            .find(family)
            .as_ref()
            .map(IpAddr::to_string)
    };
    EndpointSettings {
        aliases: Some(network.aliases.clone()),
        driver_opts: Some(HashMap::from([(
            INTERFACE_NAME.to_owned(),
            format!("engine{index}"),
        )])),
        ipam_config: (!network.addresses.is_empty()).then(|| EndpointIpamConfig {
            ipv4_address: fixed(IpAddr::is_ipv4),
            ipv6_address: fixed(IpAddr::is_ipv6),
            ..EndpointIpamConfig::default()
        }),
        ..EndpointSettings::default()
    }
}

fn request(wanted: &EngineNetwork) -> NetworkCreateRequest {
    let stated = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let configs = wanted.subnets.iter().map(|subnet| IpamConfig {
        subnet: Some(subnet.cidr.clone()),
        ip_range: stated(&subnet.range),
        gateway: stated(&subnet.gateway),
        ..IpamConfig::default()
    });
    NetworkCreateRequest {
        name: wanted.name.clone(),
        driver: Some("bridge".to_owned()),
        internal: Some(wanted.internal),
        enable_ipv6: wanted
            .subnets
            .iter()
            .any(|subnet| subnet.cidr.contains(':'))
            .then_some(true),
        ipam: Some(Ipam {
            config: Some(configs.collect()),
            ..Ipam::default()
        }),
        labels: Some(wanted.labels.clone().into_iter().collect()),
        ..NetworkCreateRequest::default()
    }
}

/// Callers take [`RuntimeError::NotFound`] for a missing image.
fn about(network: &EngineNetwork, failure: bollard::errors::Error) -> RuntimeError {
    match error::from(failure) {
        unavailable @ RuntimeError::Unavailable(_) => unavailable,
        other => refusal(network, &format!("cannot be used: {other}")),
    }
}

fn refusal(network: &EngineNetwork, why: &str) -> RuntimeError {
    RuntimeError::Invalid(format!("the engine's network {} {why}", network.name))
}
