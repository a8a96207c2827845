//! `-o json` for the commands that print a plan.

use std::sync::Arc;

use anyhow::ensure;
use clap::{Args, ValueEnum};
use skep_client::{Context, Meter, Reporter};

use super::write::DryRunArgs;
use crate::output::{self, Terminal};

/// The format of a plan; to be flattened into the arguments of a command with `--dry-run`.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct PlanOutput {
    /// With --dry-run: print the plan in this format, and all else to standard error
    #[arg(short, long, value_enum, value_name = "FORMAT")]
    output: Option<PlanFormat>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum PlanFormat {
    Json,
}

/// Keeps standard output for a plan as JSON.
#[derive(Debug)]
pub(crate) struct JsonPlan;

impl PlanOutput {
    /// A context that prints plans in this format; `None` for text.
    pub(crate) fn context(self, ctx: &Context, dry_run: DryRunArgs) -> anyhow::Result<Option<Context>> {
        ensure!(
            self.output.is_none() || dry_run.is_on(),
            "--output is the format of a plan: add --dry-run"
        );
        Ok(self
            .output
            .map(|PlanFormat::Json| ctx.with_reporter(Arc::new(JsonPlan))))
    }
}

impl Reporter for JsonPlan {
    fn print(&self, text: &str) -> anyhow::Result<()> {
        eprint!("{text}");
        Ok(())
    }

    fn plan(&self, _text: &str, json: &dyn Fn() -> String) -> anyhow::Result<()> {
        output::write_data(&(json() + "\n"))
    }

    fn note(&self, line: &str) {
        Terminal.note(line);
    }

    fn meter(&self, label: &str) -> Meter {
        Terminal.meter(label)
    }
}
