//! Answers which image a tag means on this node, after a pull if that is asked for.

use skep_agent_runtime::{Credentials, RuntimeError};
use skep_api::{image::Reference, stack::ImagePin};
use skep_proto::{ImageLookup, ImageQuery, tunnel_up::Message as Up};

use super::tunnel::{Tunnel, TunnelHandles};
use crate::streams::Refusal;

pub(super) async fn serve(tunnel: &mut Tunnel, query: &ImageQuery) -> Result<(), Refusal> {
    let pin = tokio::select! {
        pin = resolve(&tunnel.handles, query) => pin.map_err(|error| Refusal::engine(&error))?,
        // The client sends nothing, so it has gone.
        _ = tunnel.down.message() => return Ok(()),
    };
    tunnel
        .send(Up::Stdout(serde_json::to_vec(&pin).expect("texts and a number")))
        .await;
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}

async fn resolve(handles: &TunnelHandles, query: &ImageQuery) -> Result<Option<ImagePin>, RuntimeError> {
    let tag = query
        .image
        .parse::<Reference>()
        .map_err(|error| RuntimeError::Invalid(error.to_string()))?;
    let images = &handles.images;
    // A pull of a pushed tag would only take that tag from a local build.
    if query.lookup() == ImageLookup::Pull && !images.is_in_cluster(&query.image).await {
        let users = query.logins.iter().map(|login| Credentials {
            server: skep_image_registry::Credentials::server(&tag),
            username: login.username.clone(),
            password: login.password.clone(),
        });
        let users = Vec::from_iter(users);
        images.pull_as_any(&query.image, users).await?;
    }
    let pin = images.meaning(&tag, &handles.config.node_name).await?;
    Ok(pin.map(|pin| ImagePin {
        image: query.image.clone(),
        ..pin
    }))
}
