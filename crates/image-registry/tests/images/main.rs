//! Names, the store, archives, and both sides of the distribution API, without other programs.
#![cfg(test)]

mod archives;
mod copies;
mod fixture;
mod names;
mod remote;
mod serve;
mod store;
