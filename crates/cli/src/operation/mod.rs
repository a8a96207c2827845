//! `skep app operate`: the process in which a server runs one operation of the dashboard, with the token of the signed-in user.
//!
//! Most operations are a command line that the program parses as usual. The rest take their files from memory, and call `deploy`.

mod actions;
mod difference;
mod git;
mod queries;
mod releases;
mod words;

use std::{fs, io, pin::Pin, sync::Arc};

use anyhow::Context as _;
use nix::{sys::resource::Resource, unistd::dup2_stdout};
use skep_client::{Context, Meter, Reporter};
use skep_deploy_operation::{Action, Operation, OperationSpec};
use skep_deploy_pull::frame;

pub use self::words::Next;
use crate::{args::plan::JsonPlan, output::Terminal};

/// For all but the transfers of bundles and backups.
const PROCESSOR_SECONDS_MAX: u64 = 300;

/// An operation, and its connection.
pub struct Process {
    spec: OperationSpec,
    /// Has the user's token, and no other credentials.
    pub ctx: Context,
    /// That of the context.
    pub reporter: Arc<dyn Reporter>,
}

impl Process {
    /// Reads the operation from standard input, and takes over the process: it sets limits, and ends with the server.
    ///
    /// # Errors
    /// If no server has started the process.
    pub fn start() -> anyhow::Result<Self> {
        let line = io::stdin().lines().next().transpose()?.unwrap_or_default();
        let spec: OperationSpec = serde_json::from_str(&line).context("this command is for servers")?;
        let action = match &spec.operation {
            Operation::Action(action) => Some(&**action),
            Operation::Query(_) | Operation::Channel(_) => None,
        };
        let is_transfer =
            action.is_some_and(|action| action.restores() || matches!(action, Action::InstallBundle(_)));
        frame::limit(
            (!is_transfer)
                .then_some((Resource::RLIMIT_CPU, PROCESSOR_SECONDS_MAX))
                .as_slice(),
        )?;
        let directory = spec.directory.clone();
        frame::end_with_server(move || drop(fs::remove_dir_all(directory)));
        let has_plan = action.is_some_and(Action::prints_steps);
        // Without a result, all output is progress, and one stream keeps it in order.
        if !has_plan && !matches!(action, None | Some(Action::Invite { .. })) {
            dup2_stdout(io::stderr())?;
        }
        let reporter: Arc<dyn Reporter> = Arc::new(Page { has_plan });
        let ctx = frame::connect(&spec.directory, &spec.access, "default", reporter.clone())?;
        Ok(Self { spec, ctx, reporter })
    }

    /// Carries the operation out, unless it is a command. Boxed, as [`ClientCommand::run`](crate::ClientCommand::run) is.
    ///
    /// # Errors
    /// The error that ended it.
    #[inline(never)]
    pub fn run(&self) -> Pin<Box<dyn Future<Output = anyhow::Result<Next>> + '_>> {
        match &self.spec.operation {
            Operation::Channel(directory) => Box::pin(async move { queries::channel(directory) }),
            Operation::Query(query) => Box::pin(queries::answer(&self.ctx, query)),
            Operation::Action(action) => Box::pin(actions::run(&self.ctx, action, &self.spec.directory)),
        }
    }
}

/// Reports to a page, which has controls in place of flags.
#[derive(Debug)]
struct Page {
    /// True if the result is a plan as JSON.
    has_plan: bool,
}

impl Page {
    fn output(&self) -> &dyn Reporter {
        if self.has_plan { &JsonPlan } else { &Terminal }
    }
}

impl Reporter for Page {
    fn print(&self, text: &str) -> anyhow::Result<()> {
        self.output().print(text)
    }

    fn plan(&self, text: &str, json: &dyn Fn() -> String) -> anyhow::Result<()> {
        self.output().plan(text, json)
    }

    fn note(&self, line: &str) {
        self.output().note(line);
    }

    fn takes_flags(&self) -> bool {
        false
    }

    fn meter(&self, label: &str) -> Meter {
        self.output().meter(label)
    }
}
