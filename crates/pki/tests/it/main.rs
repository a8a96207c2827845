//! CAs, TLS handshakes, join tokens and encryption, through the public interface.

mod ca;
mod common;
mod join;
mod seal;
mod sealed_folder;
mod tls;
mod workload;
