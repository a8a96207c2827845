//! Flags of the commands that start a container and attach to it: `skep run` and `skep debug`.

use std::{io::IsTerminal, process::ExitCode, time::Duration};

use clap::Args;
use serde_json::{Value, json};
use skep_api::{Pod, duration};
use skep_client::Context;

use super::{
    attach,
    exec::{Console, NO_TERMINAL},
};

/// To be flattened into a command's arguments, after its other positional ones.
#[derive(Args, Debug)]
pub(super) struct NewContainerArgs {
    /// Image of the new container
    #[arg(long)]
    image: String,
    /// When the image is pulled
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
    /// Environment variable; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    env: Vec<(String, String)>,
    /// Connect standard input
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Allocate a terminal
    #[arg(short, long, requires = "stdin")]
    tty: bool,
    /// Attach to the container, and end with its exit code; the default with -i
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    attach: Option<bool>,
    /// Print only the container's output
    #[arg(short, long)]
    pub(super) quiet: bool,
    /// How long to wait for the container to start before attaching
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "5m")]
    pod_running_timeout: Duration,
    /// Command and arguments, after --
    #[arg(last = true, value_name = "COMMAND")]
    words: Vec<String>,
}

impl NewContainerArgs {
    pub(super) fn attaches(&self) -> bool {
        self.attach.unwrap_or(self.stdin)
    }

    /// Adds the flags to a container's `fields`, and drops the unset ones. COMMAND goes into `words_field`: `command` or `args`.
    pub(super) fn document(&self, mut fields: Value, words_field: &str) -> Value {
        fields["image"] = json!(self.image);
        fields["imagePullPolicy"] = json!(self.image_pull_policy);
        fields["env"] = self
            .env
            .iter()
            .map(|(name, value)| json!({ "name": name, "value": value }))
            .collect();
        fields["stdin"] = json!(self.stdin);
        // The end of piped input has to reach the command.
        fields["stdinOnce"] = json!(self.stdin && !self.has_tty());
        fields["tty"] = json!(self.has_tty());
        fields[words_field] = json!(self.words);
        if let Some(fields) = fields.as_object_mut() {
            fields.retain(|_, value| !value.is_null() && *value != json!([]) && *value != false);
        }
        fields
    }

    /// Waits for the container's start, and attaches with its output from the beginning.
    pub(super) async fn attach(&self, ctx: &Context, pod: &Pod, container: &str) -> anyhow::Result<ExitCode> {
        if self.tty && !self.has_tty() {
            eprintln!("{NO_TERMINAL}");
        }
        attach::wait_for_start(ctx, pod, container, self.pod_running_timeout, self.quiet).await?;
        let console = Console {
            stdin: self.stdin,
            tty: self.has_tty(),
            quiet: self.quiet,
        };
        attach::attach(ctx, pod, container, console, true).await
    }

    fn has_tty(&self) -> bool {
        self.tty && (!self.attaches() || std::io::stdin().is_terminal())
    }
}

/// Parses `NAME=VALUE`.
pub(super) fn assignment(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}
