//! The pods that a connection to a Service may go to.

use skep_api::{EndpointSlice, ObjectKey, Protocol, Service};
use skep_state::State;

/// Each pod with its target port. Only pods of the Service's namespace count, whatever a slice claims.
///
/// # Errors
/// If the Service or its port does not exist.
pub fn ready_pods(state: &State, key: &ObjectKey, number: u16) -> Result<Vec<(ObjectKey, u16)>, String> {
    let service = state
        .get::<Service>(key)
        .ok_or_else(|| format!("service {key} does not exist"))?;
    let mut ports = service.spec.ports.iter();
    let port = ports
        .find(|port| port.port == i32::from(number) && port.protocol == Protocol::default())
        .ok_or_else(|| format!("service {key} has no TCP port {number}"))?;
    let slices = state.list::<EndpointSlice>(Some(&key.namespace));
    let mut pods = Vec::new();
    for slice in slices.filter(|slice| slice.service() == Some(&key.name)) {
        let target = slice
            .ports
            .iter()
            .find(|one| one.name.as_deref().unwrap_or_default() == port.name);
        let Some(target) = target.and_then(|target| u16::try_from(target.port?).ok()) else {
            continue;
        };
        let ready = slice.endpoints.iter().filter(|one| one.conditions.is_ready());
        let named = ready.filter_map(|one| one.target_ref.as_ref());
        pods.extend(named.map(|pod| (ObjectKey::new(&key.namespace, &pod.name), target)));
    }
    Ok(pods)
}
