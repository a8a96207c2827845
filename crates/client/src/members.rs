//! The cluster's servers, and their addresses in the client's config.

use skep_grpc::members_client::MembersClient;
use skep_proto::{ListMembersRequest, ListMembersResponse};

use crate::Context;

/// The cluster's servers.
///
/// # Errors
/// If none can be reached.
pub async fn list(ctx: &Context) -> anyhow::Result<ListMembersResponse> {
    let mut client = MembersClient::new(ctx.connection().await?);
    Ok(client.list(ListMembersRequest {}).await?.into_inner())
}

/// Updates the server addresses in the config, so that the client can fail over.
///
/// # Errors
/// If the config cannot be written.
pub fn remember(ctx: &Context, listed: &ListMembersResponse) -> anyhow::Result<()> {
    ctx.remember_servers(server_urls(listed))
}

/// The URL of the API's address, if there is one, and those of the servers.
pub fn server_urls(listed: &ListMembersResponse) -> Vec<String> {
    let members = listed.members.iter().map(|member| &member.address);
    let servers = [&listed.api_address]
        .into_iter()
        .chain(members)
        .filter(|address| !address.is_empty());
    servers.map(|address| format!("https://{address}")).collect()
}
