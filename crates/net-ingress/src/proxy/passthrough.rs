//! Relays a connection to an endpoint as it is: for `ssl-passthrough`, TLSRoutes and TCPRoutes.

use std::{io, time::Duration};

use tokio::io::AsyncWriteExt;

use super::upgrade::relay;
use crate::{
    annotations::Protocol,
    routes::Route,
    server::Client,
    socket::Socket,
    upstream::{EndpointChoice, Target, connect},
};

/// The least time for which a silent connection stays, as in nginx's streams.
const QUIET_MIN: Duration = Duration::from_secs(600);

/// Relays a connection whose first bytes have been read.
///
/// # Errors
/// If the client's address is not let in, no endpoint is reached, or the connection breaks.
pub(crate) async fn pass_through(
    route: &Route,
    client: &Client,
    stream: Socket,
    first: &[u8],
) -> io::Result<()> {
    let options = &*route.options;
    if !options.admits(client.address) {
        return Err(io::Error::other("its address is not let in"));
    }
    let is_by_client = route.upstream.current().await.by_client;
    let choice = if is_by_client {
        EndpointChoice::by(&client.address)
    } else {
        EndpointChoice::Any
    };
    let mut tried = Vec::new();
    let mut problem = "the service has no endpoint that is ready".to_owned();
    while let Some(endpoint) = route
        .upstream
        .choose(choice, &tried)
        .filter(|_| tried.len() < options.retries.tries as usize)
    {
        match connect(
            &Target::new(&endpoint, Protocol::Http, None),
            false,
            options.connect_timeout,
        )
        .await
        {
            Ok(mut socket) => {
                socket.write_all(first).await?;
                return relay(stream, socket, options.read_timeout.max(QUIET_MIN)).await;
            }
            Err(error) => problem = format!("endpoint {}: cannot connect: {error}", endpoint.address),
        }
        endpoint.avoid();
        tried.push(endpoint);
    }
    route.counters.fail(format!("no connection: {problem}"));
    Err(io::Error::other(problem))
}
