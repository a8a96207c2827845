//! HTTP for everything except the API and the Ingress proxy: one client and one small server.
//!
//! [`fetch`] sends a request to a URL, through the proxy in `HTTPS_PROXY` where there is one; [`fetch_over`] does so on a
//! connection of the caller's. Each request has a connection of its own, and redirects are not followed. HTTP/2 is used only if the request states that version. Streaming clients
//! use the steps: [`connect`], then [`send`]. [`serve`] answers requests on a listener.

mod algorithms;
mod client;
mod connect;
mod exchange;
mod head;
mod proxy;
mod server;
#[cfg(test)]
mod tests;
mod tls;
mod transport;
pub mod url;

pub use algorithms::crypto_provider;
pub use client::{FetchError, Options, fetch, fetch_over};
pub use connect::{ConnectError, connect};
pub use exchange::{exchange, exchange_title_case, send};
pub use head::HeadFilter;
pub use server::{Limits, serve, serve_with};
pub use tls::{ServerTls, Trust, TrustError};
pub use transport::{Connection, Stream};
