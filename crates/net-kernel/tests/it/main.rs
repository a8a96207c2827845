//! The real kernel, in network namespaces of the tests' own.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod arp;
mod differences;
mod echoes;
mod gate;
mod links;
mod matrix;
mod rules;
mod side_port;
mod support;
mod underlay;
