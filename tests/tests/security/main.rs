//! Authentication and authorization, limits on untrusted input, and the policies for pods and images.

mod access;
mod connection_limits;
mod decoders;
mod image_policy;
mod providers;
mod runtime;
mod spending;
