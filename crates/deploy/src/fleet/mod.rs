//! Deploys one release to many clusters, in waves, by pushing it.

mod release;

use futures::{StreamExt, stream};
use skep_api::StringMap;
use skep_client::{Context, errors::one_line};
use skep_deploy_fleet::waves::{self, WaveSize};

pub use self::release::{Files, Release};
use crate::release::InstallOptions;

/// A cluster of the fleet.
pub struct Member {
    /// The name of its context.
    pub name: String,
    /// The labels of its context.
    pub labels: StringMap,
    /// The client for the member's cluster.
    pub ctx: Context,
}

/// How [`roll_out`] works.
#[derive(Clone, Debug)]
pub struct Options {
    /// The last size repeats.
    pub waves: Vec<WaveSize>,
    /// No further wave starts once more clusters than this have failed.
    pub max_failures: usize,
    /// The most clusters that are worked on at once.
    pub parallel: usize,
    /// For each cluster; the timeout is its time to get its workloads ready.
    pub install: InstallOptions,
    /// Only names the waves.
    pub dry_run: bool,
}

/// The outcome of the waves that were started.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// Clusters that run the release.
    pub ready: usize,
    /// Clusters that have failed.
    pub failed: usize,
}

/// Brings the clusters to a release. A wave starts once the one before it has ended; `print_line` gets the lines of progress.
pub async fn roll_out(
    options: &Options,
    release: &Release,
    members: &[&Member],
    print_line: impl Fn(&str),
) -> Tally {
    let waves = waves::split(members, &options.waves);
    let mut tally = Tally::default();
    for (index, wave) in waves.iter().enumerate() {
        let names: Vec<_> = wave.iter().map(|member| member.name.as_str()).collect();
        let title = format!("Wave {} of {}: {}", index + 1, waves.len(), names.join(", "));
        if options.dry_run || tally.failed > options.max_failures {
            print_line(&format!("{title} (not started)"));
            continue;
        }
        print_line(&title);
        let tasks = wave
            .iter()
            .map(|member| deploy(release, member, options, &print_line));
        let ready = join(options.parallel, tasks)
            .await
            .into_iter()
            .filter(|is_ready| *is_ready)
            .count();
        tally.ready += ready;
        tally.failed += wave.len() - ready;
    }
    tally
}

async fn deploy(release: &Release, member: &Member, options: &Options, print_line: &impl Fn(&str)) -> bool {
    let result = Box::pin(release.deploy(&member.ctx, &options.install)).await;
    print_line(&match &result {
        Ok(changes) => format!("  {}: ready, {changes}", member.name),
        Err(error) => format!("  {}: failed: {}", member.name, one_line(error)),
    });
    result.is_ok()
}

/// The results in the order of the tasks. A slow task does not hold up the start of others.
pub async fn join<T>(parallel: usize, tasks: impl Iterator<Item = impl Future<Output = T>>) -> Vec<T> {
    let numbered = tasks
        .enumerate()
        .map(|(index, task)| async move { (index, task.await) });
    let mut results: Vec<_> = stream::iter(numbered).buffer_unordered(parallel).collect().await;
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
