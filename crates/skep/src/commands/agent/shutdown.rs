//! `skep agent shutdown`: the hook for a machine that is about to go down.

use std::{path::Path, process::ExitCode, time::Duration};

use anyhow::{bail, ensure};
use clap::Args;
use skep_cli::output;
use skep_client::target::Target;
use skep_grpc::{cluster_client::ClusterClient, members_client::MembersClient};
use skep_proto::{InfoRequest, ListMembersRequest, MemberRequest, ShutdownRequest};
use tonic::Code;

use super::{HereArgs, local};
use crate::shutdown::parse_grace_period;

/// For each request to the machine's server, which may have no quorum.
const SERVER_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  skep agent shutdown --grace-period 25s   on a spot instance's notice, or a UPS's alarm
  skep agent shutdown --cancel             the machine stays up after all

Returns when the node is done, and does not switch the machine off. A shutdown through systemd needs no command.")]
pub(super) struct ShutdownArgs {
    /// Time for the whole node [default: the agent's --shutdown-grace-period]
    #[arg(long, value_name = "DURATION", value_parser = parse_grace_period)]
    grace_period: Option<Duration>,
    /// Put the node back into service
    #[arg(long, conflicts_with = "grace_period")]
    cancel: bool,
    #[command(flatten)]
    here: HereArgs,
}

/// Shuts this machine's node down, or cancels that.
///
/// # Errors
/// If no agent is running here, or a pod or a volume is left.
pub(super) async fn run(args: &ShutdownArgs) -> anyhow::Result<ExitCode> {
    let millis = args.grace_period.map(|period| period.as_millis());
    ensure!(
        millis != Some(0),
        "--grace-period 0 leaves no time: give one such as 25s"
    );
    let request = ShutdownRequest {
        grace_period_millis: u64::try_from(millis.unwrap_or(0))?,
        cancel: args.cancel,
    };
    let mut agent = local::connect(&args.here.data_dir, Duration::ZERO).await?;
    let answer = agent.shutdown(request).await;
    let server = args.here.data_dir.with_file_name("skep.sock");
    if !args.cancel
        && let Err(error) = hand_over_leadership(&server).await
    {
        eprintln!("warning: this machine's server may still lead: {error:#}");
    }
    output::write(match answer {
        Ok(_) if args.cancel => "The node is in service; pods that a shutdown has stopped start again.\n",
        Ok(_) => "The node has shut down. `skep agent shutdown --cancel` puts it back into service.\n",
        Err(status) if status.code() == Code::Unimplemented => {
            bail!("the running agent is too old for this: upgrade it, or use `skep drain`")
        }
        Err(status) => bail!("{}", status.message()),
    })?;
    Ok(ExitCode::SUCCESS)
}

/// A server does this itself at SIGTERM, but the power may go without one.
async fn hand_over_leadership(socket: &Path) -> anyhow::Result<()> {
    let Ok(channel) = Target::socket(socket).channel(SERVER_TIMEOUT).await else {
        return Ok(());
    };
    let info = ClusterClient::new(channel.clone())
        .info(InfoRequest {})
        .await?
        .into_inner();
    if info.leader_id != info.server_id {
        return Ok(());
    }
    let mut client = MembersClient::new(channel);
    let members = client.list(ListMembersRequest {}).await?.into_inner().members;
    let mut others = members.iter().filter(|member| member.id != info.server_id);
    if others.any(|member| member.voter && !member.witness && member.lag.is_some()) {
        client.transfer_leader(MemberRequest::default()).await?;
    }
    Ok(())
}
