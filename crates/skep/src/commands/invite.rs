//! `skep invite`: opens the cluster for other machines, and prints the line that lets them join.

use std::{path::Path, process::ExitCode, time::Duration};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_api::duration;
use skep_api::{Kind, marks};
use skep_cli::output;
use skep_client::{Context, errors::is_connection_lost};
use skep_client::{Header, ResourceId, reads};
use skep_grpc::{members_client::MembersClient, trust_client::TrustClient};
use skep_proto::{CreateTokenRequest, JoinRole, ListMembersRequest, MemberInfo, OpenRequest, OpenResponse};
use tokio::time::{Instant, sleep};

use crate::{args::network::NetworkArgs, up::Role};

/// Exists where `skep install up` has made a service.
const UNIT: &str = "/etc/systemd/system/skep.service";

/// Timeout for the server's restart.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Arguments of `skep invite`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep invite --uses 5                     five more nodes
  skep invite --role server                two machines that are servers and nodes: any one of the three may fail
  skep invite --role server --uses 1       a second machine, and then
  skep invite --role witness               a third vote on a small one

Run the printed line on each new machine. The first invitation restarts a running `skep up`; its pods keep running.")]
pub(crate) struct InviteArgs {
    /// What the new machines run
    #[arg(long, value_enum, default_value = "node")]
    role: Role,
    /// Number of machines that can join; 0 for any [default: 2 for servers while there is one, else 1]
    #[arg(long, value_name = "NUMBER")]
    uses: Option<u32>,
    /// How long the line can be used
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1h")]
    lifetime: Duration,
    /// Address under which the others reach this machine, HOST or HOST:PORT [default: that of its node]
    #[arg(long, value_name = "ADDRESS")]
    advertise: Option<String>,
}

/// Prints the line.
///
/// # Errors
/// If the server cannot be reached, or refuses.
pub(crate) async fn run(args: InviteArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.lifetime >= Duration::from_secs(1),
        "--lifetime: a line that lives less than a second lets nobody in: write such as 1h"
    );
    let (settings, members) = open(ctx, args.advertise.as_deref().unwrap_or_default()).await?;
    let voters = members.iter().filter(|member| member.voter).count();
    let (role, usual_uses) = match args.role {
        Role::Node => (JoinRole::Agent, 1),
        Role::Server if voters == 1 => (JoinRole::Server, 2),
        Role::Server | Role::Witness => (JoinRole::Server, 1),
    };
    if let ([only], JoinRole::Server) = (&members[..], role) {
        skep_deploy::backups::keep_on_server(ctx, &only.name).await?;
    }
    let request = CreateTokenRequest {
        role: role.into(),
        lifetime_seconds: args.lifetime.as_secs(),
        uses: args.uses.unwrap_or(usual_uses),
    };
    let token = TrustClient::new(ctx.connection().await?)
        .create_token(request)
        .await?;
    let machines = match request.uses {
        0 => "any number of machines".to_owned(),
        1 => "one machine".to_owned(),
        uses => format!("{uses} machines"),
    };
    ctx.note(format!(
        "Run this as root on {machines}, within {}:",
        duration::human(args.lifetime)
    ));
    let line = line(
        Path::new(UNIT).exists(),
        (args.role, is_on_cloud(ctx).await?),
        &members,
        &settings,
        &token.get_ref().token,
    );
    output::write(&format!("{line}\n"))?;
    if args.role != Role::Node && voters + request.uses as usize == 2 {
        ctx.note("With two votes, each is needed. Add a third before you rely on them, unless it is invited already.");
    }
    Ok(ExitCode::SUCCESS)
}

async fn is_on_cloud(ctx: &Context) -> anyhow::Result<bool> {
    let id = ResourceId::new(Kind::Namespace, "", "kube-system");
    let system = reads::find(ctx, &id).await?;
    Ok(system.is_some_and(|system| Header::of(&system).annotation(marks::CLOUD) == Some("true")))
}

/// Opens a single server and waits for its restart; returns the cluster's settings and servers.
async fn open(ctx: &Context, advertise: &str) -> anyhow::Result<(OpenResponse, Vec<MemberInfo>)> {
    let mut client = MembersClient::new(ctx.connection().await?);
    let request = OpenRequest {
        advertise: advertise.to_owned(),
    };
    let restarts = client.open(request.clone()).await?.into_inner().restarts;
    ensure!(
        restarts || advertise.is_empty(),
        "--advertise: the cluster is open already; a server moves when it is started with another --advertise"
    );
    if restarts {
        ctx.note("skep restarts so that other machines can join; pods go on running");
    }
    let deadline = Instant::now() + RESTART_TIMEOUT;
    loop {
        match opened(ctx, &request).await {
            Ok(Some(opened)) => return Ok(opened),
            Ok(None) => ensure!(
                Instant::now() < deadline,
                "the server has not restarted: its log says why"
            ),
            Err(error) if is_connection_lost(&error) && Instant::now() < deadline => {}
            Err(error) => return Err(error).context("the server did not come back: its log says why"),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// `None` until the server has restarted and recorded its address.
async fn opened(
    ctx: &Context,
    request: &OpenRequest,
) -> anyhow::Result<Option<(OpenResponse, Vec<MemberInfo>)>> {
    let mut client = MembersClient::new(ctx.connection().await?);
    let members = client.list(ListMembersRequest {}).await?.into_inner().members;
    if members.iter().all(|member| member.address.is_empty()) {
        return Ok(None);
    }
    let settings = client.open(request.clone()).await?.into_inner();
    Ok((!settings.restarts).then_some((settings, members)))
}

/// The token comes last, so that a line that is cut anywhere is refused.
fn line(
    is_service: bool,
    (role, is_on_cloud): (Role, bool),
    members: &[MemberInfo],
    settings: &OpenResponse,
    token: &str,
) -> String {
    let reachable = members
        .iter()
        .filter(|member| member.lag.is_some() || member.leads);
    let addresses = Vec::from_iter(reachable.map(|member| member.address.as_str()));
    let mut words = vec![if is_service { "skep install up" } else { "skep up" }.to_owned()];
    words.push(format!("--join {}", quoted(&addresses.join(","))));
    words.extend((role != Role::Node).then(|| format!("--role {}", role.name())));
    words.extend(NetworkArgs::flags_for(settings).iter().map(|word| quoted(word)));
    words.extend((is_on_cloud && role != Role::Witness).then(|| "--cloud-provider external".to_owned()));
    words.push(format!("--token {}", quoted(token)));
    words.join(" ")
}

/// One word for a shell.
fn quoted(text: &str) -> String {
    if text
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_.,:/=".contains(letter))
    {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_line_has_the_servers_that_answer_and_the_settings_that_differ() {
        let member = |address: &str, lag| MemberInfo {
            address: address.to_owned(),
            lag,
            ..MemberInfo::default()
        };
        let usual = OpenResponse {
            pod_cidr: "10.244.0.0/16".to_owned(),
            service_cidr: "10.96.0.0/12".to_owned(),
            node_ports: "30000-32767".to_owned(),
            eviction_seconds: Some(30),
            ..OpenResponse::default()
        };
        let members = [member("10.0.0.1:7443", Some(0)), member("10.0.0.2:7443", None)];
        expect!["skep up --join 10.0.0.1:7443 --token T"].assert_eq(&line(
            false,
            (Role::Node, false),
            &members,
            &usual,
            "T",
        ));
        let other = OpenResponse {
            service_cidr: "10.112.0.0/12".to_owned(),
            direct_routes: true,
            eviction_seconds: None,
            ..usual
        };
        let members = [member("[2001:db8::1]:7443", Some(0))];
        expect!["skep install up --join '[2001:db8::1]:7443' --role witness --service-cidr=10.112.0.0/12 --direct-routes --eviction-seconds=never --token T"]
            .assert_eq(&line(true, (Role::Witness, true), &members, &other, "T"));
    }
}
