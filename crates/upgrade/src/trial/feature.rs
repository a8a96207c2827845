//! The features that a program on trial has to keep working, and the probes that try them.

use std::path::Path;

use futures::future::BoxFuture;

/// Something that a daemon does for its users, and that its readiness does not prove.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// A server pulls applications.
    Pulls,
    /// A server makes scheduled backups.
    Backups,
    /// A server runs the dashboard's operations.
    Operations,
    /// A node answers the DNS queries of its pods.
    Dns,
    /// A node serves Ingresses and Gateways.
    Proxy,
    /// A node runs commands in containers.
    Exec,
}

/// The result of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The probe has succeeded.
    Works,
    /// The machine has no use for the feature, or nothing to try it on.
    Unused,
    /// There is no result yet.
    Pending,
    /// The probe has failed, for a reason that may be the machine's, such as a missing tool.
    Unavailable(String),
    /// The probe has failed, and only the program can be the cause.
    Broken(String),
}

/// Tries the features of a daemon.
pub trait Prober: Send + Sync {
    /// Tries a feature once; those of another daemon are [`Finding::Unused`]. A probe contacts no repository or other remote,
    /// and changes no object. It may leave files in `scratch`, and may be cancelled.
    fn probe<'a>(&'a self, feature: Feature, scratch: &'a Path) -> BoxFuture<'a, Finding>;

    /// The features that have worked on this machine, by the statuses that the previous program has left.
    fn evidence(&self) -> BoxFuture<'_, Vec<Feature>>;
}

impl Feature {
    pub(crate) const ALL: [Self; 6] = [
        Self::Pulls,
        Self::Backups,
        Self::Operations,
        Self::Dns,
        Self::Proxy,
        Self::Exec,
    ];

    /// For messages. It is also stored for the next program, and so never changes.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Pulls => "pulls",
            Self::Backups => "backups",
            Self::Operations => "dashboard operations",
            Self::Dns => "DNS",
            Self::Proxy => "the Ingress proxy",
            Self::Exec => "exec",
        }
    }
}

impl Finding {
    /// Why the probe has failed.
    pub(crate) fn failure(&self) -> Option<&str> {
        match self {
            Self::Unavailable(why) | Self::Broken(why) => Some(why),
            Self::Works | Self::Unused | Self::Pending => None,
        }
    }
}
