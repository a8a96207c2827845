//! The client of the service for usage, summaries and advice.

use skep_grpc::metrics_client::MetricsClient;

use crate::{Connection, Context, MESSAGE_BYTES_MAX};

impl Context {
    /// A client of `skep.v1.Metrics`.
    ///
    /// # Errors
    /// As for [`Self::client`].
    pub async fn metrics(&self) -> anyhow::Result<MetricsClient<Connection>> {
        Ok(MetricsClient::new(self.connection().await?).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }
}
