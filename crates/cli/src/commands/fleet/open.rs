//! `skep fleet open`: starts the server of a site's copy, and points a command or a browser at it.

use std::{
    ffi::OsString,
    os::unix::process::ExitStatusExt,
    path::PathBuf,
    process::{ExitCode, Stdio},
    sync::Arc,
};

use anyhow::Context as _;
use clap::Args;
use skep_deploy_fleet::{Channel, copy::CopyAccess};
use skep_deploy_pull::frame;
use skep_deploy_pull_plan::Access;
use skep_grpc::dashboard_client::DashboardClient;
use skep_proto::CreateLinkRequest;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
};

use crate::output::{self, Terminal};

#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep fleet open shop/ store-12 -- skep status
  skep fleet open shop/ store-12 -- kubectl get pods -A
  skep fleet open shop/ store-12 -- bash
  skep fleet open shop/ store-12")]
pub(super) struct OpenArgs {
    /// The channel's directory
    channel: PathBuf,
    /// The site's name
    site: String,
    /// Runs with SKEP_CONFIG and KUBECONFIG set to the copy [default: print a link to its dashboard, and serve until Ctrl-C]
    #[arg(last = true)]
    command: Vec<OsString>,
}

pub(super) async fn run(args: &OpenArgs) -> anyhow::Result<ExitCode> {
    let directory = skep_deploy::chart::private_directory()?;
    let path = directory.path();
    Channel::open(&args.channel)?.export(&args.site, path)?;
    let mut server = Command::new(std::env::current_exe()?);
    // In a group of its own, it outlives a Ctrl-C that is meant for the command, and ends with this process.
    server
        .args(["app", CopyAccess::COMMAND])
        .arg(path)
        .process_group(0);
    let mut server = server
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("cannot start the server of the copy")?;
    let line = BufReader::new(server.stdout.take().context("it has no output")?)
        .lines()
        .next_line()
        .await?;
    let CopyAccess {
        server: url,
        ca,
        token,
        notice,
    } = serde_json::from_str(&line.context("the copy cannot be opened")?)?;
    let namespace = Channel::open(&args.channel)?
        .site(&args.site)?
        .copy
        .map_or_default(|copy| copy.namespace);
    let ctx = frame::connect_as(
        &args.site,
        path,
        &Access {
            server: url,
            ca,
            token,
        },
        &namespace,
        Arc::new(Terminal),
    )?;
    ctx.note(format_args!("Note: {notice}."));
    let Some((program, arguments)) = args.command.split_first() else {
        let request = CreateLinkRequest {
            session_seconds: 12 * 3600,
        };
        let link = DashboardClient::new(ctx.connection().await?)
            .create_link(request)
            .await?
            .into_inner();
        output::write(&format!("{}{}\n", link.origin, link.path))?;
        ctx.note("The link works once. The copy is served until Ctrl-C.");
        let _input = server.stdin.take();
        anyhow::bail!("the server of the copy has ended: {}", server.wait().await?);
    };
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("SKEP_CONFIG", ctx.config_path())
        .env("KUBECONFIG", ctx.config_path());
    let status = command
        .status()
        .await
        .with_context(|| format!("cannot run {}", program.display()))?;
    let _ = server.kill().await;
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1).into())
}
