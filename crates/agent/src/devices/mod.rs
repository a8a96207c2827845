//! Devices that are allocated to containers: GPUs, device files, those of plug-ins, and exclusive CPUs.

mod allocator;
pub(crate) mod cdi;
mod cpus;
mod discovery;
mod edits;
mod grant;
mod hotplug;
mod ids;
mod ledger;
pub(crate) mod pinning;
mod plugins;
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
pub(crate) use edits::{Edits, VISIBLE_GPUS};
pub(crate) use hotplug::{ATTACHMENT_LABEL, Attachment, Hotplug};
pub(crate) use ids::PodDevices;
pub(crate) use ledger::Shortage;
pub(crate) use plugins::Plugins;
pub(crate) use wants::Wants;
pub(crate) use watch::{DeviceWatch, find_gpus, watch};
