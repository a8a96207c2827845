//! CAs, TLS handshakes, join tokens and encryption, through the public interface.

mod ca;
mod common;
mod join;
mod seal;
mod sealed_directory;
mod tls;
mod tpm;
mod workload;
