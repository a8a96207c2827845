//! The options of a stack's deployment.

use std::time::Duration;

use skep_client::Context;
use skep_deploy_plan::Reuse;

use crate::authority::Consent;

/// Which images a deployment builds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Building {
    /// Images that are missing, or have `pull_policy: build`.
    #[default]
    Missing,
    /// All.
    Always,
    /// None.
    Never,
}

/// How [`super::deploy()`] works.
#[derive(Clone, Copy, Debug, Default)]
pub struct DeployOptions {
    /// Removes the services that the stack no longer has.
    pub prune: bool,
    /// Stops what Compose or Swarm runs of the project.
    pub adopt: bool,
    /// Lets a service write to a path that its namesake in another stack writes to.
    pub shares_paths: bool,
    /// Reports only warnings.
    pub quiet: bool,
    /// Reports what would be done, and changes nothing.
    pub dry_run: bool,
    /// For [`super::provide_images`].
    pub building: Building,
    /// How long to wait until all services are healthy; zero for no limit, `None` for not at all.
    pub wait: Option<Duration>,
    /// Without `wait`: how long to wait until all containers have started, as `docker compose up -d` does.
    pub start_timeout: Option<Duration>,
    /// Where the release comes from.
    pub reuse: Reuse,
    /// True if the caller reverts the data after this rollback.
    pub restores_data: bool,
    /// Goes back to the deployed release if this one fails.
    pub roll_back: bool,
    /// Applies nothing if the content is that of the deployed release, and refuses that of a rejected one.
    pub skips_unchanged: bool,
    /// True if the site's variables are those of the deployed release.
    pub remembers_variables: bool,
    /// For changes that the author of a stored release could not make.
    pub consent: Consent,
}

impl DeployOptions {
    /// Prints what has been done, or would be.
    pub(super) fn report(self, ctx: &Context, line: &str) -> anyhow::Result<()> {
        if self.quiet {
            return Ok(());
        }
        let suffix = if self.dry_run { " (dry run)" } else { "" };
        ctx.print(&format!("{line}{suffix}\n"))
    }
}
