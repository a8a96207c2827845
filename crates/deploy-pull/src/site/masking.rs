//! [`Mask`]: knows the secrets of as much of the cluster as the account may read.

use std::time::Duration;

use futures::{StreamExt, stream};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, errors::if_permitted, reads::Listing};
use skep_deploy::support_bundle::{self, Redactor};
use skep_deploy_fleet::copy::LogName;
use skep_proto::LogsRequest;

use super::within;

const LOG_TIMEOUT: Duration = Duration::from_secs(10);
const PARALLEL_LOGS: usize = 8;

pub(super) struct Mask {
    pub redactor: Redactor,
    /// The only one whose Secrets are known; empty for all.
    pub namespace: String,
}

impl Mask {
    pub(super) async fn learn(ctx: &Context) -> anyhow::Result<Self> {
        let (namespace, secrets) = match if_permitted(Listing::new(Kind::Secret, "").objects(ctx).await)? {
            Some(secrets) => ("", secrets),
            None => (
                ctx.namespace(),
                Listing::new(Kind::Secret, ctx.namespace()).objects(ctx).await?,
            ),
        };
        let mut redactor = Redactor::default();
        secrets.iter().for_each(|secret| redactor.learn(secret));
        // A release that has failed has only its ReplicaSet left.
        for kind in [Kind::ConfigMap, Kind::Pod, Kind::ReplicaSet] {
            let objects = if_permitted(Listing::new(kind, namespace).objects(ctx).await)?;
            objects.iter().flatten().for_each(|object| redactor.learn(object));
        }
        Ok(Self {
            redactor,
            namespace: namespace.to_owned(),
        })
    }

    /// True if texts from this namespace can be masked.
    pub(super) fn covers(&self, namespace: &str) -> bool {
        self.namespace.is_empty() || self.namespace == namespace
    }

    /// The masked end of each log of these pods, or why it cannot be had.
    pub(super) async fn logs(
        &self,
        ctx: &Context,
        pods: &[Value],
        lines: i64,
    ) -> Vec<(LogName, anyhow::Result<String>)> {
        let read = async |request: LogsRequest| {
            let name = LogName {
                namespace: request.namespace.clone(),
                pod: request.pod.clone(),
                container: request.container.clone(),
                previous: request.previous,
            };
            (
                name,
                self.log(
                    ctx,
                    LogsRequest {
                        tail_lines: Some(lines),
                        ..request
                    },
                )
                .await,
            )
        };
        let requests = pods.iter().flat_map(support_bundle::log_requests);
        stream::iter(requests)
            .map(read)
            .buffered(PARALLEL_LOGS)
            .collect()
            .await
    }

    pub(super) async fn log(&self, ctx: &Context, request: LogsRequest) -> anyhow::Result<String> {
        anyhow::ensure!(
            self.covers(&request.namespace),
            "the account may not read the Secrets of {}, so its logs cannot be masked",
            request.namespace
        );
        Ok(self
            .redactor
            .text(&within(LOG_TIMEOUT, support_bundle::log(ctx, request)).await?))
    }
}
