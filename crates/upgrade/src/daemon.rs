//! [`Daemon`]: the needs of an upgrade from the process that it replaces.

use std::io;

use skep_image_registry::Source;

/// The server or agent that is being upgraded.
pub trait Daemon: Sync {
    /// The cluster's registry.
    fn registry(&self) -> impl Source;

    /// True while the daemon does its part in the cluster.
    fn is_ready(&self) -> impl Future<Output = bool> + Send;

    /// Saves the data that the daemon could not fetch again.
    fn back_up(&self) -> impl Future<Output = io::Result<()>> + Send;
}
