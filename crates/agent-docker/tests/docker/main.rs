//! Tests of the Docker adapter against a real engine.
//!
//! Each test has an image, labels and networks of its own, and removes them.

mod absent;
mod create;
mod engine;
mod exec;
mod images;
mod lifecycle;
mod network;
mod pods;
mod replaced;
mod resources;
mod security;
mod streams;
mod tcp;
