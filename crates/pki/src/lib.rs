//! Identities and encryption: the cluster's CA, certificates, join tokens, mutual TLS, and encryption at rest.
//!
//! Every machine generates its own key ([`KeyPairFile`]) and requests a certificate with a CSR; a [`Ca`] issues it for an
//! [`Identity`]. [`Tls`] provides TLS configurations from [`Credentials`] and applies a renewed certificate or a new CA
//! without a restart.

mod bundle;
mod ca;
mod ca_hash;
mod certificate;
mod channel;
mod coalescing;
mod credentials;
mod enroll;
mod error;
mod files;
mod identity;
mod issue_time;
mod key;
pub mod key_forms;
pub mod pem;
mod pin;
mod proof;
mod random;
mod renew;
mod seal;
mod sealer;
mod search;
mod signed;
mod tls;
mod token;
pub mod tpm;
mod validity;
mod wire;
mod workload;
mod yielding;

pub use bundle::Bundle;
pub use ca::{Ca, key_of_csr};
pub use ca_hash::CaHash;
pub use certificate::{Certificate, identity_of, identity_of_csr};
pub use channel::{Connection, Connector, endpoint};
pub use coalescing::Coalescing;
pub use credentials::{Credentials, SealedDirectory};
pub use enroll::{EnrollError, Joined, Joiner, Renewed, join, join_as, renew, server_time};
pub use error::{SealError, TrustError};
pub use identity::{ADMINS, Identity};
pub use key::KeyPairFile;
pub use pin::{anonymous_client_config, pinned_client_config};
pub use proof::{prove, verify_proof};
pub use renew::renew_at;
pub use seal::{KeyFile, Keys, LockedKey, PassphraseKey};
pub use sealer::Sealer;
pub use tls::{Tls, TlsChanges, install_crypto};
pub use token::{JoinRole, Token};
pub use validity::Validity;
pub use wire::{Connecting, Io, Listener, Network, Stream, Wire};
pub use workload::{WorkloadTls, spiffe_id_of};
pub use yielding::Yielding;
