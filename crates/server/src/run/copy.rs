//! The server of a site's copy: the API and the dashboard, without a task that acts, and without a write.

use std::{net::Ipv4Addr, path::Path};

use futures::future::try_join;
use skep_deploy_fleet::copy::{CopyAccess, OpenedCopy};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::Running;
use crate::{ServerConfig, ServerError};

/// Serves the copy that a channel has exported into this directory, which also gets the server's files. `announce` is called once it
/// answers. It ends when the future is dropped.
pub fn run_copy(
    directory: &Path,
    manual: &'static [u8],
    announce: impl FnOnce(CopyAccess) + Send + 'static,
) -> Running {
    let loaded = OpenedCopy::load(directory);
    let mut config = ServerConfig::new(directory.join("server"));
    config.socket = directory.join(CopyAccess::SOCKET);
    config.listen = Some((Ipv4Addr::LOCALHOST, 0).into());
    config.token = skep_sys::random_token();
    config.controllers = false;
    config.access.dashboard.manual = manual;
    Box::pin(async move {
        let copy = loaded.map_err(|error| ServerError::Config(format!("{error:#}")))?;
        let notice = copy.notice(crate::clock::now());
        let token = config.token.clone();
        let (sender, ready) = oneshot::channel::<super::Ready>();
        let announced = async {
            if let Ok(ready) = ready.await {
                let server = String::from_iter(ready.address.map(|address| format!("https://{address}")));
                announce(CopyAccess {
                    server,
                    ca: ready.ca,
                    token,
                    notice,
                });
            }
            Ok(())
        };
        try_join(
            Box::pin(super::serve(config, Some(copy), sender, CancellationToken::new())),
            announced,
        )
        .await
        .map(drop)
    })
}
