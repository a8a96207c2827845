//! The messages, and their compatibility with released clients.

mod error_messages;
mod pod_messages;
mod reference;
mod released_calls;
