//! `skep app serve-copy DIRECTORY`, which `skep fleet open` and the dashboard start. It is here because it runs a server.

use std::{
    io,
    path::{Path, PathBuf},
    process::ExitCode,
};

use skep_cli::output;
use skep_deploy_fleet::copy::CopyAccess;

use crate::{DAEMON_STACK_BYTES, MANUAL};

/// The directory, if this process was started for a copy.
pub(crate) fn requested() -> Option<PathBuf> {
    match &Vec::from_iter(std::env::args_os().skip(1))[..] {
        [app, command, directory] if app == "app" && command == CopyAccess::COMMAND => Some(directory.into()),
        _ => None,
    }
}

/// Serves until standard input ends, and then deletes the directory.
pub(crate) fn run(directory: &Path) -> anyhow::Result<ExitCode> {
    skep_deploy_pull::frame::limit(&[])?;
    let own = directory.to_owned();
    let running = skep_server::run_copy(directory, MANUAL, |access| {
        output::write_bytes(format!("{}\n", serde_json::json!(access)).as_bytes()).ok();
        // Only now is it certain that the directory is that of a copy.
        std::thread::spawn(move || {
            io::copy(&mut io::stdin(), &mut io::sink()).ok();
            std::fs::remove_dir_all(own).ok();
            std::process::exit(0);
        });
    });
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime
        .worker_threads(1)
        .thread_stack_size(DAEMON_STACK_BYTES)
        .enable_all()
        .build()?;
    runtime.block_on(running)?;
    Ok(ExitCode::SUCCESS)
}
