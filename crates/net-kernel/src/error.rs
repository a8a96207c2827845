//! Why the network could not be changed.

use std::{fmt::Display, io};

/// Why the network could not be changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The kernel lacks something.
    #[error("this kernel has no {feature}: {without} does not work")]
    Missing {
        /// The missing kernel feature.
        feature: &'static str,
        /// The function of skep that needs it.
        without: &'static str,
    },
    /// The process or interface has gone meanwhile.
    #[error("{0} is gone")]
    Gone(String),
    /// [`Dataplane::prepare`](crate::Dataplane::prepare) has not been called, or has failed.
    #[error("the node's network is not prepared")]
    Unprepared,
    /// Another program owns an object of this name.
    #[error("{0} belongs to another program: remove it")]
    Occupied(String),
    /// The node's interface for a second interface is missing or down.
    #[error("the node has no {0} that is up: bring it up, or choose other nodes with nodeSelector")]
    NoMaster(String),
    /// The kernel has refused a change.
    #[error("cannot {doing}")]
    Kernel {
        /// The operation that failed.
        doing: String,
        /// The error of the kernel.
        source: io::Error,
    },
}

/// Adds the attempted operation to an error.
pub(crate) trait OperationContext<T> {
    fn doing(self, what: impl Display) -> Result<T, Error>;
}

impl<T, E: Into<io::Error>> OperationContext<T> for Result<T, E> {
    fn doing(self, what: impl Display) -> Result<T, Error> {
        self.map_err(|error| Error::Kernel {
            doing: what.to_string(),
            source: error.into(),
        })
    }
}
