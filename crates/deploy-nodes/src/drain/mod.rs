//! Evicts the pods of a node within the disruption budgets, replacements first.

mod pods;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::bail;
use skep_api::{Kind, Pod};
use skep_client::{Context, Header, ResourceId, errors::ErrorKind, live, reads::Listing, writes::request_id};
use skep_grpc::status;
use skep_proto::{DeleteRequest, EvictRequest};
use tokio::time::Instant;

use pods::{Choice, choose};

/// Interval between attempts to evict blocked pods.
const EVICTION_INTERVAL: Duration = Duration::from_secs(1);

/// Pod selection and eviction settings of a drain.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Only pods with these labels; empty for all.
    pub pod_selector: String,
    /// In seconds; `None` for each pod's own.
    pub grace_period: Option<i64>,
    /// Also evicts pods without an owner that would recreate them.
    pub force: bool,
    /// Leaves the pods of daemon sets, instead of refusing the node.
    pub ignore_daemonsets: bool,
    /// Also evicts pods with emptyDir volumes.
    pub delete_emptydir_data: bool,
    /// Deletes pods, bypassing the disruption budgets.
    pub disable_eviction: bool,
    /// Starts replacements before evicting replicated pods.
    pub start_first: bool,
}

/// The pods that a drain of the node evicts.
///
/// # Errors
/// If the node has pods that the options do not allow to evict.
pub async fn plan(ctx: &Context, node: &ResourceId, options: &Options) -> anyhow::Result<Vec<Pod>> {
    let choice = chosen(ctx, node, options).await?;
    if !choice.refused.is_empty() {
        bail!("unable to drain {node}: {}", choice.refused.join("; "));
    }
    for warning in &choice.warnings {
        ctx.warn(warning);
    }
    Ok(choice.pods)
}

/// Evicts the pods of a [`plan`], and waits until they are gone.
///
/// # Errors
/// If an eviction fails, or pods are left at the deadline.
pub async fn drain(
    ctx: &Context,
    node: &ResourceId,
    options: &Options,
    pods: &[Pod],
    deadline: Instant,
) -> anyhow::Result<()> {
    let mut work = Work::new(ctx, options, pods);
    while !work.waiting.is_empty() {
        work.request_evictions().await?;
        let left = Listing {
            field_selector: format!("spec.nodeName={}", node.name),
            ..Listing::new(Kind::Pod, "")
        };
        let left = left.objects(ctx).await?;
        let uids: BTreeSet<&str> = left.iter().map(|pod| Header::of(pod).uid()).collect();
        work.settle(&uids)?;
        if work.waiting.is_empty() {
            break;
        }
        if Instant::now() >= deadline {
            bail!("{node} is not drained in time; left are\n{}", work.left());
        }
        tokio::time::sleep_until((Instant::now() + EVICTION_INTERVAL).min(deadline)).await;
    }
    ctx.print(&format!("{node} drained\n"))
}

async fn chosen(ctx: &Context, node: &ResourceId, options: &Options) -> anyhow::Result<Choice> {
    let listing = Listing {
        label_selector: options.pod_selector.clone(),
        field_selector: format!("spec.nodeName={}", node.name),
        ..Listing::new(Kind::Pod, "")
    };
    let pods = listing.objects(ctx).await?;
    let pods: Vec<Pod> = pods.into_iter().map(live::typed).collect::<anyhow::Result<_>>()?;
    Ok(choose(pods, options))
}

/// Why the pod could not be evicted now, by a dry run; `None` if it could.
pub async fn obstacle(ctx: &Context, options: &Options, pod: &Pod) -> Option<String> {
    evict(ctx, options, pod, true)
        .await
        .err()
        .map(|status| why(&status))
}

/// The remaining pods, and what blocks each.
struct Work<'a> {
    ctx: &'a Context,
    options: &'a Options,
    /// By uid.
    waiting: BTreeMap<String, Waiting>,
}

struct Waiting {
    pod: Pod,
    /// True once the eviction was granted.
    granted: bool,
    /// The last reason for a refusal.
    blocked: String,
}

impl<'a> Work<'a> {
    fn new(ctx: &'a Context, options: &'a Options, pods: &[Pod]) -> Self {
        let waiting = |pod: &Pod| Waiting {
            pod: pod.clone(),
            granted: pod.metadata.is_deleting(),
            blocked: String::new(),
        };
        Self {
            ctx,
            options,
            waiting: pods
                .iter()
                .map(|pod| (pod.metadata.uid.clone(), waiting(pod)))
                .collect(),
        }
    }

    /// Tries to evict each pod that was refused so far.
    async fn request_evictions(&mut self) -> anyhow::Result<()> {
        for waiting in self.waiting.values_mut().filter(|waiting| !waiting.granted) {
            let pod = &waiting.pod;
            let name = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
            match evict(self.ctx, self.options, pod, false).await {
                Ok(()) => {
                    waiting.granted = true;
                    self.ctx.print(&format!("evicting pod {name}\n"))?;
                }
                Err(status)
                    if matches!(
                        ErrorKind::of_status(&status),
                        ErrorKind::NotFound | ErrorKind::Conflict
                    ) =>
                {
                    waiting.granted = true;
                }
                Err(status) if ErrorKind::of_status(&status) == ErrorKind::TooManyRequests => {
                    let why = why(&status);
                    if why != waiting.blocked {
                        self.ctx.print(&format!("pod {name} waits: {why}\n"))?;
                        waiting.blocked = why;
                    }
                }
                Err(status) => return Err(status.into()),
            }
        }
        Ok(())
    }

    /// Updates which pods are still on the node.
    fn settle(&mut self, left: &BTreeSet<&str>) -> anyhow::Result<()> {
        let gone: Vec<String> = self
            .waiting
            .keys()
            .filter(|uid| !left.contains(uid.as_str()))
            .cloned()
            .collect();
        for waiting in gone.iter().filter_map(|uid| self.waiting.remove(uid)) {
            let done = if self.options.disable_eviction {
                "deleted"
            } else {
                "evicted"
            };
            self.ctx
                .print(&format!("pod/{} {done}\n", waiting.pod.metadata.name))?;
        }
        Ok(())
    }

    /// A line `  default/web-1: reason` for each remaining pod.
    fn left(&self) -> String {
        let line = |waiting: &Waiting| {
            let why = if waiting.granted {
                "is ending"
            } else {
                waiting.blocked.as_str()
            };
            format!(
                "  {}/{}: {why}",
                waiting.pod.metadata.namespace, waiting.pod.metadata.name
            )
        };
        self.waiting.values().map(line).collect::<Vec<_>>().join("\n")
    }
}

async fn evict(ctx: &Context, options: &Options, pod: &Pod, dry_run: bool) -> Result<(), tonic::Status> {
    let meta = &pod.metadata;
    let grace_period_seconds = options.grace_period;
    let client = ctx.client().await;
    let mut client = client.map_err(|error| tonic::Status::unavailable(format!("{error:#}")))?;
    if options.disable_eviction {
        let request = DeleteRequest {
            r#ref: Some(ResourceId::new(Kind::Pod, &meta.namespace, &meta.name).to_ref()),
            grace_period_seconds,
            uid: meta.uid.clone(),
            dry_run,
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        return client.delete(request).await.map(drop);
    }
    let request = EvictRequest {
        namespace: meta.namespace.clone(),
        pod: meta.name.clone(),
        grace_period_seconds,
        uid: meta.uid.clone(),
        dry_run,
        request_id: request_id(),
        start_first: options.start_first && !dry_run,
        ..EvictRequest::default()
    };
    client.evict(request).await.map(drop)
}

/// The reason for a refusal.
fn why(status: &tonic::Status) -> String {
    let causes = status::detail(status).unwrap_or_default().causes;
    if causes.is_empty() {
        return status.message().to_owned();
    }
    let messages: Vec<String> = causes.into_iter().map(|cause| cause.message).collect();
    messages.join("; ")
}
