//! `skep stack config`: prints a project as `docker compose config` does.

use anyhow::ensure;
use clap::Args;
use skep_client::Context;

use super::{
    selection::{Request, Selection},
    target::{FileArgs, LocalProject, Locator, Names},
};
use crate::output;

#[derive(Args, Debug)]
pub(super) struct ConfigArgs {
    #[command(flatten)]
    names: Names,
    #[command(flatten)]
    files: FileArgs,
    /// Output format
    #[arg(short = 'o', long, visible_alias = "output", value_parser = ["yaml", "json"], default_value = "yaml")]
    format: String,
    /// Only check the files
    #[arg(short, long, group = "part")]
    quiet: bool,
    /// Print the names of the services
    #[arg(long, group = "part")]
    services: bool,
    /// Print the images of the services
    #[arg(long, group = "part")]
    images: bool,
    /// Print the names of the volumes
    #[arg(long, group = "part")]
    volumes: bool,
    /// Print the names of the networks
    #[arg(long, group = "part")]
    networks: bool,
    /// Print the names of the profiles
    #[arg(long, group = "part")]
    profiles: bool,
}

pub(super) fn run(args: &ConfigArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    ensure!(
        !ctx.namespace_is_given(),
        "a stack is in the namespace of its own name: leave out --namespace"
    );
    let mut files = at.and(&args.files).read()?;
    let mut names = &args.names.words[..];
    if let [stack, rest @ ..] = names
        && at.project_name.is_none()
        && (args.files.is_swarms() || !LocalProject::of(&files).begins_with_service(names, false))
    {
        files.rename(stack);
        names = rest;
    }
    let selection = Selection::load(
        files,
        "",
        Request {
            names,
            with_dependencies: true,
        },
        &[],
    )?;
    selection.loaded.check()?;
    let project = &selection.loaded.project;
    let text = match (args.lines(&selection), args.format.as_str()) {
        (Some(lines), _) => lines.into_iter().map(|line| line + "\n").collect(),
        (None, "json") => output::json(&project.json_document())?,
        (None, _) => output::yaml(&project.document())?,
    };
    output::write(&text)
}

impl ConfigArgs {
    /// `None` if the whole document is wanted.
    fn lines(&self, selection: &Selection) -> Option<Vec<String>> {
        let project = &selection.loaded.project;
        if self.quiet {
            return Some(Vec::new());
        }
        if self.images {
            return Some(project.services().map(|key| project.image(key)).collect());
        }
        if self.profiles {
            return Some(selection.outline.profiles.iter().cloned().collect());
        }
        let sections = [
            ("services", self.services),
            ("volumes", self.volumes),
            ("networks", self.networks),
        ];
        let (section, _) = sections.into_iter().find(|(_, is_wanted)| *is_wanted)?;
        let document = project.document();
        Some(
            document[section]
                .as_object()
                .into_iter()
                .flatten()
                .map(|(key, _)| key.clone())
                .collect(),
        )
    }
}
