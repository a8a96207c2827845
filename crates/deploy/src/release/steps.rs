//! Prints the plan of an application, and hands its steps to the executor.

use skep_deploy_plan::{Plan, Step, Vocabulary};

use super::Session;
use crate::execute::Executor;

impl Session<'_> {
    pub(crate) fn print_plan(&self, plan: &Plan) -> anyhow::Result<()> {
        if self.options.quiet {
            return Ok(());
        }
        crate::plan::print(self.ctx, plan)
    }

    /// Carries out steps of an application, and outlasts a lost connection.
    pub(super) async fn run<'s>(&self, steps: impl IntoIterator<Item = &'s Step>) -> anyhow::Result<()> {
        let print_line = |line: &str| self.print_line(line);
        let executor = Executor {
            session: Some(self),
            ..Executor::new(self.ctx, Vocabulary::Kubernetes, &print_line)
        };
        executor.run(steps).await
    }
}
