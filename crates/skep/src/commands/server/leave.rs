//! `skep server leave`: removes this machine's server from its cluster.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::Context as _;
use skep_cli::output;
use skep_client::target::Target;
use skep_grpc::members_client::MembersClient;
use skep_proto::LeaveRequest;

use super::HereArgs;

/// Timeout: enough for transferring the leadership and two membership changes.
const WITHIN: Duration = Duration::from_secs(60);

/// Asks this machine's server to leave.
///
/// # Errors
/// If none is running here, or it cannot leave.
pub(super) async fn run(here: &HereArgs) -> anyhow::Result<ExitCode> {
    let socket = here.data_dir.join("skep.sock");
    let channel = Target::socket(&socket).channel(WITHIN).await;
    let channel = channel
        .context("a server leaves while it runs: start it first, or use `skep member remove` elsewhere")?;
    let left = MembersClient::new(channel).leave(LeaveRequest {}).await?;
    // Older servers do not report the path of their data.
    let message = Some(&left.get_ref().data).filter(|data| !data.is_empty());
    let data = message.map_or_else(|| here.data_dir.join("server.left"), PathBuf::from);
    output::write(&format!(
        "This machine's server has left the cluster; its data is in {}.\n",
        data.display()
    ))?;
    Ok(ExitCode::SUCCESS)
}
