//! Selects the clusters of a command, and works on several at once.

use std::time::Duration;

use anyhow::{anyhow, ensure};
use clap::{Args, value_parser};
use skep_api::{duration, labels};
use skep_client::Context;
use skep_deploy::fleet::{self, Member};
use skep_proto::{InfoRequest, InfoResponse};

use super::contexts::labels_of;

#[derive(Args, Debug)]
pub(super) struct MemberArgs {
    /// Only the clusters with these labels, such as env=production
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// Work on at most this many clusters at once
    #[arg(long, value_name = "COUNT", default_value_t = 16, value_parser = value_parser!(u16).range(1..=256))]
    pub(super) parallel: u16,
    /// A cluster that does not answer within this time counts as unreachable
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = positive_duration)]
    pub(super) connect_timeout: Duration,
}

impl MemberArgs {
    /// False also for an empty selector, as an unset variable in a script leaves it.
    pub(super) fn narrows(&self, ctx: &Context) -> bool {
        ctx.options().context.is_some() || self.selector.as_ref().is_some_and(|text| !text.trim().is_empty())
    }

    /// The selected clusters by name; at least one.
    pub(super) fn select(&self, ctx: &Context) -> anyhow::Result<Vec<Member>> {
        let options = ctx.options();
        ensure!(
            options.server.is_none(),
            "--server names a single server: select clusters with -l or --context"
        );
        let selector = labels::parse(self.selector.as_deref().unwrap_or_default())?;
        let contexts = ctx.config().contexts;
        ensure!(
            !contexts.is_empty(),
            "there are no clusters: add one with `skep fleet add NAME FILE`"
        );
        let mut members = Vec::new();
        for named in contexts {
            let labels = labels_of(&named.context);
            let name = named.name;
            if selector.matches(&labels) && options.context.as_ref().is_none_or(|only| *only == name) {
                let ctx = ctx.with_context(&name)?;
                members.push(Member { name, labels, ctx });
            }
        }
        ensure!(
            !members.is_empty(),
            "no cluster matches the selector: `skep fleet status` shows the labels"
        );
        members.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(members)
    }

    pub(super) async fn join<T>(&self, tasks: impl Iterator<Item = impl Future<Output = T>>) -> Vec<T> {
        fleet::join(self.parallel.into(), tasks).await
    }

    pub(super) async fn reach(&self, member: &Member) -> anyhow::Result<InfoResponse> {
        let info = async {
            Ok(member
                .ctx
                .client()
                .await?
                .info(InfoRequest {})
                .await?
                .into_inner())
        };
        within(self.connect_timeout, info).await
    }
}

pub(super) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let result = tokio::time::timeout(limit, work).await;
    result.map_err(|_| anyhow!("no answer within {}", duration::human(limit)))?
}

fn positive_duration(text: &str) -> Result<Duration, String> {
    let duration = duration::parse(text)?;
    let fits = !duration.is_zero() && duration <= Duration::from_secs(720 * 3600);
    fits.then_some(duration)
        .ok_or_else(|| "must be more than 0 and at most 720h".to_owned())
}
