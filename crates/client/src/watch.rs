//! Watches objects, reconnecting when necessary.

use skep_proto::{WatchEvent, WatchRequest, watch_event::Type};
use tonic::{Code, Status};

use crate::{Context, errors, reads::Listing, retry::Retries};

/// A watch that reconnects when necessary.
pub struct Changes {
    request: WatchRequest,
    stream: Option<tonic::Streaming<WatchEvent>>,
    retries: Retries,
}

impl Changes {
    /// Changes after this revision; if it is empty, starts with the existing objects.
    pub fn new(listing: &Listing, table: bool, revision: String) -> Self {
        let request = WatchRequest {
            resource_version: revision,
            bookmarks: true,
            table,
            ..listing.watch_request()
        };
        Self {
            request,
            stream: None,
            retries: Retries::FRESH,
        }
    }

    /// The next change. After a disconnection, the watch resumes where it was.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached any more.
    pub async fn next(&mut self, ctx: &Context) -> anyhow::Result<WatchEvent> {
        loop {
            match self.try_next(ctx).await {
                Ok(Some(event)) => {
                    self.retries.reset();
                    if !event.existing {
                        self.request.resource_version.clone_from(&event.resource_version);
                    }
                    if event.r#type() != Type::Bookmark {
                        return Ok(event);
                    }
                }
                Ok(None) => self.stream = None,
                Err(status) => self.recover(status).await?,
            }
        }
    }

    async fn try_next(&mut self, ctx: &Context) -> Result<Option<WatchEvent>, Status> {
        if self.stream.is_none() {
            let mut client = ctx
                .client()
                .await
                .map_err(|error| Status::unavailable(format!("{error:#}")))?;
            self.stream = Some(client.watch(self.request.clone()).await?.into_inner());
        }
        match &mut self.stream {
            Some(stream) => stream.message().await,
            None => Ok(None),
        }
    }

    async fn recover(&mut self, status: Status) -> anyhow::Result<()> {
        self.stream = None;
        match status.code() {
            // The history was compacted: start again with the existing objects.
            Code::OutOfRange => self.request.resource_version.clear(),
            _ if errors::is_resumable(&status) => {}
            _ => return Err(status.into()),
        }
        if self.retries.wait().await {
            Ok(())
        } else {
            Err(status.into())
        }
    }
}
