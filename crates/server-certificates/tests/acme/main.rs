//! Accounts and dns-01 orders against real programs on loopback: Pebble as the ACME server, BIND as the name servers.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod accounts;
mod bind;
mod cloudflare;
mod dns01;
mod pebble;
mod process;
mod synchronous;
mod world;
