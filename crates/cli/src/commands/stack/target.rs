//! Which stack a command means. Compose takes it from the project's files or from `-p`; Swarm's form names it first.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Args;
use skep_api::stack::{member_name, object_name};
use skep_client::{Context, errors::if_permitted};
use skep_deploy::{
    app,
    stack::{
        Services,
        project::{Loaded, Unloaded},
    },
};
use skep_deploy_compose::Outline;

use super::{ProjectArgs, stack_name};

/// Compose's flags before the verb.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct Locator {
    /// Compose file, or - for standard input; repeatable [default: compose.yaml]
    #[arg(short, long, value_name = "FILE")]
    pub(super) file: Vec<PathBuf>,
    /// Name of the stack, so that all arguments are services [default: the file's `name`, or its directory]
    #[arg(short, long, global = true, value_name = "NAME")]
    pub(super) project_name: Option<String>,
    #[command(flatten)]
    pub(super) project: ProjectArgs,
}

/// The same flags after the verb, and Swarm's.
#[derive(Args, Debug, Default)]
pub(super) struct FileArgs {
    /// Compose file, or - for standard input; repeatable [default: compose.yaml]
    #[arg(
        short = 'c',
        long = "compose-file",
        value_name = "FILE",
        value_delimiter = ','
    )]
    compose_files: Vec<PathBuf>,
    /// The same; with -c, the first argument is always the stack
    #[arg(short, long, value_name = "FILE", value_delimiter = ',')]
    file: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
}

/// The arguments of a command for some or all services.
#[derive(Args, Debug, Default)]
pub(super) struct Names {
    /// The stack, unless it is that of -p or of this directory; then services [default: all]
    #[arg(value_name = "[STACK] SERVICE")]
    pub(super) words: Vec<String>,
}

/// A stack, and the arguments after its name.
pub(super) struct Target {
    pub stack: String,
    pub rest: Vec<String>,
    /// True if the first argument was the stack.
    pub is_named: bool,
}

/// What the files say without a cluster.
pub(super) struct LocalProject {
    pub stack: String,
    /// Empty if the files have errors.
    services: Vec<String>,
}

/// A project as its profiles enable it.
pub(super) struct Enabled {
    pub loaded: Loaded,
    pub outline: Outline,
}

impl Enabled {
    /// By the names of their containers.
    pub(super) fn services(&self) -> BTreeSet<String> {
        self.loaded.project.services().map(member_name).collect()
    }
}

impl FileArgs {
    /// True for `-c`, which only `docker stack` has.
    pub(super) fn is_swarms(&self) -> bool {
        !self.compose_files.is_empty()
    }
}

impl LocalProject {
    pub(super) fn of(files: &Unloaded) -> Self {
        let outline = files.outline("").unwrap_or_default();
        Self {
            stack: files.name(),
            services: outline.services().map(member_name).collect(),
        }
    }

    pub(super) fn has(&self, service: &str) -> bool {
        self.services.contains(&member_name(service))
    }

    /// True if the files suggest that the first word is a service. One that has the project's name is the stack, unless the
    /// command `needs_service` and none follows.
    pub(super) fn begins_with_service(&self, words: &[String], needs_service: bool) -> bool {
        words.first().is_some_and(|first| {
            self.has(first)
                && (*first != self.stack || needs_service && !words.get(1).is_some_and(|next| self.has(next)))
        })
    }
}

impl Locator {
    /// With the flags that follow the verb.
    pub(super) fn and(&self, later: &FileArgs) -> Self {
        let mut all = self.clone();
        all.file
            .extend(later.compose_files.iter().chain(&later.file).cloned());
        all.project.env_file.extend_from_slice(&later.project.env_file);
        all.project.profile.extend_from_slice(&later.project.profile);
        all.project.project_directory = later
            .project
            .project_directory
            .clone()
            .or(all.project.project_directory);
        all
    }

    pub(super) fn read(&self) -> anyhow::Result<Unloaded> {
        self.project
            .read(&self.file, self.project_name.as_deref(), |text| eprint!("{text}"))
    }

    /// The project under its own name. Reports nothing, and leaves standard input alone.
    pub(super) fn peek(&self) -> anyhow::Result<LocalProject> {
        ensure!(
            self.file.iter().all(|file| file != Path::new("-")),
            "this command reads no file from standard input"
        );
        Ok(LocalProject::of(&self.project.read(&self.file, None, |_| {})?))
    }

    /// True if the files at hand are those of this stack.
    pub(super) fn has_files_of(&self, stack: &str) -> bool {
        !self.file.is_empty() || self.peek().is_ok_and(|local| local.stack == stack)
    }

    /// The target's project with its enabled services, if the command has found the stack by these files. As under Compose, a
    /// stack that is only named has no profiles.
    pub(super) async fn enabled(&self, ctx: &Context, target: &Target) -> anyhow::Result<Option<Enabled>> {
        if target.is_named
            || !self.has_files_of(&target.stack)
            || self.file.iter().any(|file| file == Path::new("-"))
        {
            return Ok(None);
        }
        let files = self.project.read(&self.file, Some(&target.stack), |_| {})?;
        // Whoever may stop a stack need not be allowed to read its variables.
        let variables = app::site_variables(ctx, &target.stack).await.unwrap_or_default();
        let outline = files.outline(&variables).unwrap_or_default();
        let broken = "the Compose file has errors, which `skep stack config` shows: mend them, or name the stack from another directory";
        let loaded = files.load(&variables).ok().context(broken)?;
        Ok(Some(Enabled { loaded, outline }))
    }

    /// As [`Self::enabled`]. An error in the files keeps nobody from stopping the stack.
    pub(super) async fn enabled_if_valid(&self, ctx: &Context, target: &Target) -> Option<Enabled> {
        let warn = |_: &anyhow::Error| {
            ctx.warn(
                "the Compose file has errors, so its profiles do not count: `skep stack config` shows them",
            );
        };
        self.enabled(ctx, target).await.inspect_err(warn).ok()?
    }

    /// The named services, or else those that the command means by default; `None` if there are none.
    pub(super) async fn services_of(
        &self,
        ctx: &Context,
        target: &Target,
        stack: &Services<'_>,
    ) -> Option<Vec<String>> {
        if !target.rest.is_empty() {
            return Some(target.rest.clone());
        }
        let enabled = self
            .enabled_if_valid(ctx, target)
            .await
            .map(|project| project.services());
        Some(stack.by_default(enabled.as_ref())).filter(|names| !names.is_empty())
    }

    /// For a command that takes no services.
    pub(super) async fn find_stack(&self, ctx: &Context, name: Option<&str>) -> anyhow::Result<String> {
        match name {
            Some(name) => checked(ctx, name),
            None => Ok(self.find(ctx, &[]).await?.stack),
        }
    }

    /// For a command that takes any number of services.
    pub(super) async fn find(&self, ctx: &Context, words: &[String]) -> anyhow::Result<Target> {
        self.find_in(ctx, self.peek(), words, false).await
    }

    /// For a command whose first argument after the stack is a service, which is returned apart.
    pub(super) async fn find_service(
        &self,
        ctx: &Context,
        words: &[String],
    ) -> anyhow::Result<(Target, String)> {
        let mut target = self.find_in(ctx, self.peek(), words, true).await?;
        ensure!(
            !target.rest.is_empty(),
            "`{}` is no service of a project here: write SERVICE, or STACK SERVICE",
            target.stack
        );
        let service = target.rest.remove(0);
        Ok((target, service))
    }

    pub(super) async fn find_in(
        &self,
        ctx: &Context,
        local: anyhow::Result<LocalProject>,
        words: &[String],
        needs_service: bool,
    ) -> anyhow::Result<Target> {
        let stack = match (&self.project_name, local) {
            (Some(name), _) => object_name(name),
            (None, local) if words.is_empty() => {
                local
                    .context("name the stack, or run this in its project's directory")?
                    .stack
            }
            (None, Ok(mut local)) => {
                if !is_service(ctx, &mut local, words, needs_service).await? {
                    return Target::named(ctx, words);
                }
                local.stack
            }
            (None, Err(error)) if !self.file.is_empty() => return Err(error),
            (None, Err(_)) => return Target::named(ctx, words),
        };
        Ok(Target {
            stack: checked(ctx, &stack)?,
            rest: words.to_vec(),
            is_named: false,
        })
    }
}

impl Target {
    /// The stack is the first word.
    pub(super) fn named(ctx: &Context, words: &[String]) -> anyhow::Result<Self> {
        let (stack, rest) = words.split_first().context("name the stack")?;
        Ok(Self {
            stack: checked(ctx, stack)?,
            rest: rest.to_vec(),
            is_named: true,
        })
    }
}

/// The name, if it is valid and `--namespace` does not contradict it.
pub(super) fn checked(ctx: &Context, stack: &str) -> anyhow::Result<String> {
    ensure!(
        !ctx.namespace_is_given() || ctx.namespace() == stack,
        "a stack is in the namespace of its own name: leave out --namespace"
    );
    stack_name(stack).map_err(|problem| anyhow!("the stack's name `{stack}` {problem}"))
}

/// The services of a stack; none if it does not exist, or the user may not see it.
pub(super) async fn deployed_services(ctx: &Context, stack: &str) -> anyhow::Result<Vec<String>> {
    if stack_name(stack).is_err() {
        return Ok(Vec::new());
    }
    let services = if_permitted(Services::read_any(ctx, stack).await)?;
    Ok(services
        .iter()
        .flat_map(Services::all)
        .map(|service| service.name().to_owned())
        .collect())
}

/// True if the first word is a service of the local project, and not a stack.
async fn is_service(
    ctx: &Context,
    local: &mut LocalProject,
    words: &[String],
    needs_service: bool,
) -> anyhow::Result<bool> {
    let first = &words[0];
    // Also services that the files no longer have, or that they hide behind an error.
    let deployed = deployed_services(ctx, &local.stack).await?;
    local.services.extend(deployed.iter().cloned());
    let own = &local.stack;
    if !local.begins_with_service(words, needs_service) {
        if local.has(first) && (needs_service || local.services.iter().any(|service| service != first)) {
            ctx.warn(format_args!(
                "`{first}` is taken as the stack: for its service {first}, add `-p {own}`"
            ));
        }
        return Ok(false);
    }
    if first == own {
        return Ok(true);
    }
    let other = deployed_services(ctx, first).await?;
    let fits_other = words.get(1).map_or(!other.is_empty() && !needs_service, |next| {
        other.contains(&member_name(next))
    });
    if fits_other && !deployed.is_empty() {
        bail!(
            "`{first}` is a service of {own}, and also a stack: add `-p {own}` for the service, or write `-p {first}` in its place for the stack"
        );
    }
    Ok(!fits_other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_with_the_projects_name_yields_to_the_stack_where_both_would_do() {
        let local = LocalProject {
            stack: "gitea".to_owned(),
            services: vec!["gitea".to_owned(), "my-db".to_owned()],
        };
        let is_service = |line: &str, needs_service| {
            local.begins_with_service(&Vec::from_iter(line.split(' ').map(str::to_owned)), needs_service)
        };
        assert!(is_service("my_db", false) && is_service("gitea sh", true) && is_service("gitea", true));
        assert!(
            !is_service("gitea", false) && !is_service("gitea my_db sh", true) && !is_service("shop", false)
        );
    }
}
