//! `skep reset`: removes skep from this machine.

mod context;

use std::{
    io::{self, IsTerminal, Write},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::bail;
use clap::Args;
use serde_json::Value;
use skep_agent::reset::{Elsewhere, Footprint, Reset};
use skep_agent_docker::Docker;
use skep_agent_runtime::Runtime;
use skep_cli::output;
use skep_client::{
    Context,
    format::{Table, size},
};

use super::server::DATA_DIR;
use crate::data_directory;

/// Arguments of `skep reset`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  sudo skep reset
  skep reset --data-dir ./data --yes

Stop skep first. The command lists what it has found and asks for confirmation. It stops the containers of this data directory
with their grace periods, then removes their networks and volumes, skep's files, and the cluster's context in the client's
config. Images and persistent volumes are kept, and so are foreign containers and those of other data directories. After a failure, run it again.")]
pub(crate) struct ResetArgs {
    /// Data directory
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Also remove a server that has not left its cluster
    #[arg(long)]
    force: bool,
    /// The Docker engine, such as unix:///run/docker.sock [default: DOCKER_HOST, else the usual socket]
    #[arg(long, value_name = "ADDRESS")]
    docker_host: Option<String>,
    /// Remove only files and mounts: the engine is permanently gone
    #[arg(long, conflicts_with = "docker_host")]
    without_engine: bool,
}

/// Lists what belongs to skep, asks for confirmation, and removes it.
///
/// # Errors
/// If skep is still running, this server has to leave its cluster first, or something cannot be removed.
pub(crate) async fn run(args: ResetArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let reset = Reset::begin(&args.data_dir, engine(&args))?;
    if !args.force {
        refuse_server(&args.data_dir)?;
    }
    let found = reset.scan().await?;
    let contexts = context::without(&ctx.config(), &args.data_dir);
    let names = contexts.as_ref().map_or(&[][..], |(names, _)| names.as_slice());
    output::write(&listed(&found, &args.data_dir, names))?;
    if found.is_nothing() && contexts.is_none() {
        return Ok(ExitCode::SUCCESS);
    }
    if !args.yes && !confirmed()? {
        output::write("Nothing was changed.\n")?;
        return Ok(ExitCode::FAILURE);
    }
    // A closed output must not stop the removal halfway.
    let print_step = |step: String| drop(output::write(&format!("{step}\n")));
    let has_joined = ["identity", "agent/identity"]
        .iter()
        .any(|directory| args.data_dir.join(directory).exists());
    reset.remove(&found, print_step).await?;
    data_directory::release(&args.data_dir, ctx.config_path())?;
    if let Some((names, config)) = contexts {
        let path = ctx.config_path();
        config.save(path)?;
        print_step(format!(
            "removed from {}: context {}",
            path.display(),
            names.join(", ")
        ));
    }
    if has_joined {
        print_step("if its cluster has other servers, it still lists this machine: run `skep node remove NAME` there, unless this was a clone of that node".to_owned());
    }
    print_step("skep is off this machine".to_owned());
    Ok(ExitCode::SUCCESS)
}

/// Refuses while this machine is a server that others may depend on: it has to leave its cluster first.
fn refuse_server(data_dir: &Path) -> anyhow::Result<()> {
    let record = data_dir.join("member.json");
    let Ok(text) = std::fs::read(&record) else {
        return Ok(());
    };
    let record: Value = serde_json::from_slice(&text).unwrap_or_default();
    // A joining server votes before its record shows that; its store knows the cluster before the first entry.
    let is_store_unused = matches!(skep_server::holds_cluster(&data_dir.join("server")), Ok(false));
    if record["entered"] == false && is_store_unused {
        return Ok(());
    }
    let name = record["name"].as_str().unwrap_or("NAME");
    bail!(
        "this machine is the server {name} of a cluster, and others may count on it: start it, and run `skep member remove {name}` first. \
         If it is the only one, or does not start, pass --force, and run that command on another server"
    )
}

/// The list of findings, for confirmation.
fn listed(found: &Footprint, data_dir: &Path, contexts: &[String]) -> String {
    let mut table = Table::new(["", "", ""]);
    table.show_headers = false;
    let mut row =
        |what: &str, count: String, detail: String| table.push([format!("  {what}"), count, detail]);
    if !found.containers.is_empty() {
        row(
            "containers",
            found.containers.len().to_string(),
            format!("{} running", found.running()),
        );
    }
    if !found.networks.is_empty() {
        row(
            "networks",
            found.networks.len().to_string(),
            found.networks.join(", "),
        );
    }
    if !found.mounts.is_empty() {
        row(
            "mounts",
            found.mounts.len().to_string(),
            "volumes in memory, and parts of volumes".to_owned(),
        );
    }
    for files in &found.files {
        row(
            "files",
            size(files.bytes),
            format!("{}: {}", files.path.display(), files.what),
        );
    }
    if !contexts.is_empty() {
        row("contexts", contexts.len().to_string(), contexts.join(", "));
    }
    let rows = table.render();
    let mut text = if rows.is_empty() {
        format!(
            "There is nothing of a skep in {} on this machine.\n",
            data_dir.display()
        )
    } else {
        format!("skep on this machine, in {}:\n{rows}", data_dir.display())
    };
    if let Some(path) = &found.persistent {
        text += &format!("Stays: the data of persistent volumes in {}\n", path.display());
    }
    for other in &found.elsewhere {
        text += &format!("Stays: {}\n", elsewhere(other));
    }
    for path in &found.foreign_files {
        text += &format!(
            "Stays, as it is not skep's or mounted by somebody else: {}\n",
            path.display()
        );
    }
    text
}

fn elsewhere(other: &Elsewhere) -> String {
    let mut items = Vec::new();
    if !other.containers.is_empty() {
        items.push(format!("{} containers", other.containers.len()));
    }
    if !other.networks.is_empty() {
        items.push(format!("the networks {}", other.networks.join(", ")));
    }
    let items = items.join(" and ");
    match &other.data_dir {
        Some(directory) => {
            let deleted = if other.exists { "" } else { ", which was deleted" };
            let directory = directory.display();
            format!("{items} of the skep in {directory}{deleted}: `skep reset --data-dir {directory}`")
        }
        None => format!("{items} of skep, of which nothing says where it is kept"),
    }
}

fn confirmed() -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("nobody is there to ask: pass --yes");
    }
    eprint!("Containers end, and what their emptyDir volumes hold is gone for good. Go on? [y/N] ");
    io::stderr().flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

fn engine(args: &ResetArgs) -> Option<Box<dyn Runtime>> {
    let named = args
        .docker_host
        .clone()
        .or_else(|| std::env::var("DOCKER_HOST").ok());
    let host = named.filter(|host| !host.is_empty());
    let engine = host.map_or_else(Docker::default, |host| Docker::new(&host));
    (!args.without_engine).then(|| Box::new(engine) as Box<dyn Runtime>)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_agent::reset::Files;
    use skep_agent_runtime::Container;

    use super::*;

    #[test]
    fn removed_and_kept_items_are_listed_separately() {
        let found = Footprint {
            containers: vec![Container::default(); 3],
            networks: vec!["skep-a-12345678".into()],
            elsewhere: vec![
                Elsewhere {
                    data_dir: Some("/tmp/try".into()),
                    exists: false,
                    containers: vec!["x".into()],
                    networks: vec!["skep-b-87654321".into()],
                },
                Elsewhere {
                    networks: vec!["skep-c-0".into()],
                    ..Elsewhere::default()
                },
            ],
            mounts: vec!["/data/agent/pods/1/volumes/key".into()],
            files: vec![Files {
                what: "volumes of 2 pods".into(),
                path: "/data/agent/pods".into(),
                bytes: 3 << 20,
            }],
            foreign_files: vec!["/data/notes".into()],
            ..Footprint::default()
        };
        expect![[r#"
            skep on this machine, in /data:
              containers   3         0 running
              networks     1         skep-a-12345678
              mounts       1         volumes in memory, and parts of volumes
              files        3.0 MiB   /data/agent/pods: volumes of 2 pods
              contexts     1         skep
            Stays: 1 containers and the networks skep-b-87654321 of the skep in /tmp/try, which was deleted: `skep reset --data-dir /tmp/try`
            Stays: the networks skep-c-0 of skep, of which nothing says where it is kept
            Stays, as it is not skep's or mounted by somebody else: /data/notes
        "#]].assert_eq(&listed(&found, Path::new("/data"), &["skep".into()]));
        expect![[r#"
            There is nothing of a skep in /data on this machine.
        "#]]
        .assert_eq(&listed(&Footprint::default(), Path::new("/data"), &[]));
    }

    #[test]
    fn sizes_have_a_unit_that_fits() {
        assert_eq!(
            [0, 1536, 1 << 20, 5 << 40].map(size),
            ["0.0 KiB", "1.5 KiB", "1.0 MiB", "5.0 TiB"]
        );
    }
}
