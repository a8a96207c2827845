//! The metrics that Prometheus scrapes, under the names of kube-state-metrics, cAdvisor and the kubelet where the meaning is the same.

mod cluster;
mod containers;
mod discovery;
mod kubelet;
mod mesh;
mod objects;
mod pods;
mod requests;
mod text;
mod workloads;

pub use containers::{NodeReading, cadvisor};
pub use discovery::targets;
pub use kubelet::{kubelet, resource};
pub use mesh::mesh;
pub use requests::Requests;
use skep_state::State;
pub(crate) use text::float;
pub use text::{CONTENT_TYPE, Exposition, Group, Labels, Number, Samples};

/// Writes the `kube_*` metrics of all objects.
pub fn kube_state(out: &mut Exposition<'_>, state: &State) {
    cluster::write(out, state);
    workloads::write(out, state);
    pods::write(out, state);
}
