//! The proxy on real sockets.
#![expect(clippy::unwrap_used, reason = "a helper that cannot go on fails the test")]

mod changes;
mod client_certificates;
mod harness;
mod http1;
mod http2;
mod logins;
mod nginx;
mod tls;
mod upgrades;
