//! Real nodes, stores and TLS connections around a hub whose state is in memory.
#![cfg(test)]

mod catalog;
mod fixture;
mod transfer;
