//! The messages, and their compatibility with released clients.

mod pod_messages;
mod released_calls;
