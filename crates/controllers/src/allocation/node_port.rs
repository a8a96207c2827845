//! Ports at the addresses of all nodes.

use skep_api::{FieldError, ObjectKey, Protocol, Reason, Service, ServiceSpec, ServiceType, TrafficPolicy};
use skep_state::Claim;

use super::Allocation;

/// Of the lowest ports, so many at least and at most are kept for people to choose from; in between a thirty-second of all, as in
/// Kubernetes.
const RESERVED: (u64, u64) = (16, 128);

impl Allocation<'_> {
    pub(super) fn node_ports(
        &mut self,
        key: &ObjectKey,
        service: &mut Service,
        errors: &mut Vec<FieldError>,
    ) {
        let has_node_ports = service.has_node_ports();
        let spec = &mut service.spec;
        // What people ask for comes first: nothing that is chosen stands in its way.
        for (index, port) in spec
            .ports
            .iter()
            .enumerate()
            .filter(|(_, port)| port.node_port != 0)
        {
            let field = format!("spec.ports[{index}].nodePort");
            errors.extend(
                self.allocate_requested(key, port.protocol, port.node_port, field)
                    .err(),
            );
        }
        let health = spec.health_check_node_port;
        if health != 0 {
            let field = "spec.healthCheckNodePort".to_owned();
            errors.extend(self.allocate_requested(key, Protocol::Tcp, health, field).err());
        }
        if has_node_ports {
            for index in 0..spec.ports.len() {
                if spec.ports[index].node_port == 0 {
                    let field = format!("spec.ports[{index}].nodePort");
                    let twin = twin(spec, index);
                    match self.choose(spec.ports[index].protocol, twin, field) {
                        Ok(number) => spec.ports[index].node_port = number.into(),
                        Err(error) => errors.push(error),
                    }
                }
            }
        }
        let checked = spec.r#type == ServiceType::LoadBalancer
            && spec.external_traffic_policy == Some(TrafficPolicy::Local);
        if checked && health == 0 {
            match self.choose(Protocol::Tcp, None, "spec.healthCheckNodePort".to_owned()) {
                Ok(number) => spec.health_check_node_port = number.into(),
                Err(error) => errors.push(error),
            }
        }
    }

    /// Allocates a requested port.
    fn allocate_requested(
        &mut self,
        key: &ObjectKey,
        protocol: Protocol,
        requested: i32,
        field: String,
    ) -> Result<(), FieldError> {
        let ports = &self.ranges.node_ports;
        let number = u16::try_from(requested).ok();
        let claim = number.map(|number| Claim::NodePort(protocol, number));
        let is_own = claim.is_some_and(|claim| self.state.holder(claim) == Some(key));
        let why = match claim {
            _ if is_own => None,
            Some(claim) if number.is_some_and(|number| ports.contains(&number)) => {
                self.taken(claim, key).map(|why| (why, "is already allocated"))
            }
            _ => {
                let first = ports.start();
                let last = ports.end();
                let why = format!("is no node port of this cluster, which are {first} to {last}");
                Some((why, "is not in the valid range"))
            }
        };
        let Some((why, in_kubernetes)) = why else {
            self.given.extend(claim);
            return Ok(());
        };
        let free = ports
            .clone()
            .find(|number| self.is_free(Claim::NodePort(protocol, *number)));
        let free = free.map_or_else(String::new, |number| format!("; {number} is free"));
        Err(FieldError::new(
            field,
            Reason::Invalid,
            format!("{requested} {why}{free} (provided port {in_kubernetes})"),
        ))
    }

    /// Finds a free port, that of the twin where it is free.
    fn choose(&mut self, protocol: Protocol, twin: Option<u16>, field: String) -> Result<u16, FieldError> {
        let first = *self.ranges.node_ports.start();
        let last = *self.ranges.node_ports.end();
        let all = u64::from(first)..u64::from(last) + 1;
        let reserved = ((all.end - all.start) / 32).clamp(RESERVED.0, RESERVED.1);
        let offsets = self
            .offsets(all, reserved)
            .filter_map(|offset| u16::try_from(offset).ok());
        let free = twin
            .into_iter()
            .chain(offsets)
            .find(|number| self.is_free(Claim::NodePort(protocol, *number)));
        let Some(number) = free else {
            let message = format!(
                "no node port is left of {first} to {last}: delete Services that nobody needs, or start all servers with a larger \
                 --node-port-range"
            );
            return Err(FieldError::new(field, Reason::Forbidden, message));
        };
        self.given.insert(Claim::NodePort(protocol, number));
        Ok(number)
    }
}

/// The node port of the same port over another protocol: clients expect one number.
fn twin(spec: &ServiceSpec, index: usize) -> Option<u16> {
    let port = &spec.ports[index];
    let is_twin = |other: &&skep_api::ServicePort| {
        other.port == port.port && other.protocol != port.protocol && other.node_port != 0
    };
    let twin = spec.ports.iter().find(is_twin)?;
    u16::try_from(twin.node_port).ok()
}
