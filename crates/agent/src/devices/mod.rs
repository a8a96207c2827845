//! Devices that are allocated to containers: GPUs, device files, and exclusive CPUs.

mod allocator;
mod cpus;
mod discovery;
mod grant;
mod ids;
mod ledger;
pub(crate) mod pinning;
mod pool;
#[cfg(test)]
mod tests;
mod wants;
mod watch;

pub(crate) use allocator::Devices;
pub(crate) use cpus::CpuPolicy;
pub use cpus::parse_cpu_list;
pub use discovery::Gpu;
pub(crate) use discovery::gpu_runtime;
use discovery::paths_there;
pub(crate) use ids::PodDevices;
pub(crate) use ledger::Shortage;
pub(crate) use wants::Wants;
pub(crate) use watch::{DeviceWatch, find_gpus, watch};
