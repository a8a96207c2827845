//! The output of `skep rollout status` while it waits: the stage of the rollout, and the state of each pod.

use std::{convert::Infallible, io::IsTerminal, time::Duration};

use indicatif::{ProgressBar, ProgressStyle};
use skep_api::Pod;
use skep_client::{Context, ResourceId, live, reads};
use skep_deploy::rollout::Workload;

use crate::{commands::tree, output};

/// The most pods that are shown; those that are not ready come first.
const PODS_MAX: usize = 20;

/// Pods are polled, the more rarely the more there are: a watch would send every change of thousands.
const POLL: Duration = Duration::from_secs(1);
const POLL_PER_POD: Duration = Duration::from_millis(10);

/// On a terminal, a display that is redrawn. Otherwise a line for each change: stages on standard output, as kubectl prints
/// them, and pods on standard error.
pub(super) struct Progress {
    spinner: Option<ProgressBar>,
}

impl Progress {
    pub(super) fn new() -> Self {
        let is_terminal = std::io::stdout().is_terminal() && std::io::stderr().is_terminal();
        let spinner = is_terminal.then(|| {
            let style =
                ProgressStyle::with_template("{spinner} {prefix}\n{msg}").expect("the template is valid");
            let spinner = ProgressBar::new_spinner().with_style(style);
            spinner.enable_steady_tick(Duration::from_millis(120));
            spinner
        });
        Self { spinner }
    }

    pub(super) fn waiting(&self, text: &str) -> anyhow::Result<()> {
        match &self.spinner {
            Some(spinner) => {
                spinner.set_prefix(text.to_owned());
                Ok(())
            }
            None => output::write(&format!("{text}\n")),
        }
    }

    /// Removes the display, and prints the last stage.
    pub(super) fn finished(&self, text: &str) -> anyhow::Result<()> {
        self.end();
        output::write(&format!("{text}\n"))
    }

    pub(super) fn end(&self) {
        if let Some(spinner) = &self.spinner {
            spinner.finish_and_clear();
        }
    }

    /// Shows the workload's pods until dropped. Errors are left to the watch of the workload, which meets them too.
    pub(super) async fn show_pods(&self, ctx: &Context, id: &ResourceId) -> Infallible {
        let mut shown = Vec::new();
        let mut pause = POLL;
        loop {
            tokio::time::sleep(pause).await;
            let Ok(mut lines) = lines(ctx, id).await else {
                continue;
            };
            pause = POLL + POLL_PER_POD * u32::try_from(lines.len()).unwrap_or(u32::MAX);
            if lines.len() > PODS_MAX {
                let more = lines.split_off(PODS_MAX).len();
                lines.push(format!("  and {more} more pods"));
            }
            match &self.spinner {
                Some(spinner) => {
                    spinner.set_message(skep_sys::terminal::escape(&lines.join("\n")).into_owned());
                }
                None => lines
                    .iter()
                    .filter(|line| !shown.contains(*line))
                    .for_each(|line| eprintln!("{line}")),
            }
            shown = lines;
        }
    }
}

/// Why pods are not created, then a line for each pod.
async fn lines(ctx: &Context, id: &ResourceId) -> anyhow::Result<Vec<String>> {
    let document = reads::get(ctx, id).await?;
    let conditions = document["status"]["conditions"].as_array().into_iter().flatten();
    let obstacles = conditions
        .filter(|condition| condition["type"] == "ReplicaFailure" || condition["type"] == "WaitingForNode");
    let mut lines: Vec<String> = obstacles
        .filter_map(|condition| Some(format!("  {}", condition["message"].as_str()?)))
        .collect();
    let workload = Workload::of(document)?;
    let mut pods = live::list_as::<Pod>(ctx, &id.namespace, &workload.selector.to_string()).await?;
    pods.sort_by_key(|pod| (pod.is_terminal(), pod.is_ready()));
    lines.extend(pods.iter().map(|pod| {
        let age = workload
            .object
            .rollout()
            .map_or("", |status| if status.is_new(pod) { " (new)" } else { " (old)" });
        format!("  pod/{}{age}: {}", pod.metadata.name, tree::pod_state(pod))
    }));
    Ok(lines)
}
