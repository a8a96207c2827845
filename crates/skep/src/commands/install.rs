//! `skep install`: makes a systemd service of a daemon's command line.

mod unit;

use std::{
    env, fs,
    path::Path,
    process::{Command, ExitCode},
};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_cli::output;
use skep_sys::file::{Durability, Mode, replace};

use self::unit::{Role, Unit};

const UNITS: &str = "/etc/systemd/system";

/// Arguments of `skep install`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  sudo skep install up
  sudo skep install server --init --advertise 10.0.0.1
  sudo skep install agent --join 10.0.0.1:7443 --token-file /media/stick/token

The service is enabled and started, or restarted with the new flags; containers keep running. A join token is copied to
/etc/skep, where only root can read it.")]
pub(crate) struct InstallArgs {
    /// Print the unit and change nothing
    #[arg(long)]
    print: bool,
    /// Replace a unit that this command has not written
    #[arg(long)]
    force: bool,
    /// `up`, `server` or `agent`, with its flags
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    words: Vec<String>,
}

/// Writes, enables and starts the unit.
///
/// # Errors
/// If the daemon would refuse its flags, the machine has no systemd, or the service does not start.
pub(crate) async fn run(args: &InstallArgs) -> anyhow::Result<ExitCode> {
    let unit = Unit::new(&env::current_exe()?, &args.words)?;
    if args.print {
        output::write(&unit.to_string())?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(requirements) = &unit.requirements {
        for problem in requirements.missing().await {
            output::write_error(&format!("warning: {problem}\n"));
        }
    }
    check_machine(unit.role, args.force)?;
    let name = unit.role.service();
    if let Some(token) = &unit.token {
        write(&unit.role.token_file(), token, 0o600)?;
    }
    write(&Path::new(UNITS).join(name), &unit.to_string(), 0o644)?;
    systemctl(&["daemon-reload"])?;
    systemctl(&["enable", name])?;
    output::write(&format!("starting {name}; its log: journalctl -fu {name}\n"))?;
    systemctl(&["restart", name])?;
    output::write(&format!("{name} runs, and starts with the machine\n"))?;
    Ok(ExitCode::SUCCESS)
}

/// The error lists all obstacles.
fn check_machine(role: Role, force: bool) -> anyhow::Result<()> {
    let mut obstacles = Vec::new();
    if !Path::new("/run/systemd/system").exists() {
        let remedy = "have its init system run the command without `install`, and restart it when it ends";
        obstacles.push(format!("this machine does not run systemd: {remedy}"));
    }
    if !nix::unistd::geteuid().is_root() {
        obstacles.push("installing a service needs root: use sudo".to_owned());
    }
    let path = Path::new(UNITS).join(role.service());
    if !force && fs::read_to_string(&path).is_ok_and(|text| !text.starts_with(unit::HEADER)) {
        obstacles.push(format!(
            "{} was not written by `skep install`: --force replaces it",
            path.display()
        ));
    }
    let enabled = Path::new(UNITS).join("multi-user.target.wants");
    for conflicting in role.conflicting_roles().iter().copied().map(Role::service) {
        if enabled.join(conflicting).exists() {
            obstacles.push(format!(
                "{conflicting} is enabled, and `skep up` is a server and an agent in one: `systemctl disable --now {conflicting}` first"
            ));
        }
    }
    ensure!(obstacles.is_empty(), "{}", obstacles.join("\n"));
    Ok(())
}

/// Replaces a file atomically.
fn write(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    path.parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| replace(path, text, Mode::Exact(mode), Durability::Synced))
        .with_context(|| format!("cannot write {}", path.display()))
}

fn systemctl(args: &[&str]) -> anyhow::Result<()> {
    let status = Command::new("systemctl").arg("--quiet").args(args).status();
    ensure!(
        status.context("cannot run systemctl")?.success(),
        "`systemctl {}` failed: the log says why",
        args.join(" ")
    );
    Ok(())
}
