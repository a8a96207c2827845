//! Durable, replicated storage of the cluster state: Raft, log, snapshots, watches.
//!
//! [`Store`] is the entry point. The consensus library is an implementation detail: none of its types are public.

mod archive;
mod batch;
mod blocking;
mod compaction;
mod config;
mod directory;
mod disk_pressure;
mod duplicates;
mod error;
mod find_leader;
mod followers;
#[doc(hidden)]
pub mod fuzzing;
mod identity;
mod leadership;
mod log;
mod machine;
mod member;
mod membership;
mod numbers;
mod pace;
mod peers;
mod pending;
mod periodic_snapshots;
mod propose;
mod queues;
mod quorum;
mod raft;
mod reads;
mod rediscovery;
mod rekey;
mod reseal;
mod reversion;
mod sequence;
mod shrink;
mod snapshot;
mod space;
mod stalls;
mod store;
mod transport;
mod vault;
mod watch;
mod witness;

pub use archive::{ExportError, Successor, Summary, inspect, label_of, load, recover, restore, seed};
pub use config::{BackupConfig, DiskDelay, Start, StoreConfig};
pub use directory::{holds_data, is_in_use, is_sealed_with};
pub use error::{MembershipError, OpenError, ProposeError, ReadError, ResealError, SnapshotError};
pub use member::{Member, MemberStatus, Role};
pub use snapshot::{SealedWriter, SnapshotInfo};
pub use store::Store;
pub use transport::{Lane, PEER_MESSAGE_BYTES_MAX, Transport, TransportError};
pub use vault::{LABEL_BYTES_MAX, Vault, VaultError};
pub use watch::Watch;
