//! The answer to a DNS query for a cluster name.

use super::Record;

/// The answer for a cluster name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// False for NXDOMAIN. A name that only has records of other types exists (NODATA).
    pub exists: bool,
    /// The records, aliases first.
    pub records: Vec<Record>,
    /// The additional section.
    pub additional: Vec<Record>,
    /// The target of a CNAME that leaves the cluster. Its records belong to the answer, as clients do not ask again.
    pub continues_at: Option<String>,
}

/// The first snapshot of the cluster's objects has not arrived yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the services of the cluster are not known yet")]
pub struct NotReady;
