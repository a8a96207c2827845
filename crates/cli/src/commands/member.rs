//! `skep member`: lists and changes the cluster's servers.

use std::{collections::BTreeMap, process::ExitCode};

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_client::{
    Connection, Context,
    members::{list, remember},
};
use skep_grpc::members_client::MembersClient;
use skep_proto::{ListMembersRequest, ListMembersResponse, MemberInfo, MemberRequest};

use crate::output::{self, ListOutput, Table, non_empty};

/// Advice after the removal of a server.
const ROTATE: &str = "\
Its certificate opens nothing any more; its disk holds the key of the CA, which makes new ones. Unless
that disk is destroyed, or a passphrase guarded it, make another CA: skep ca rotate --retire-after 1h";

/// Arguments of `skep member`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep member list
  skep member remove lost-machine        remove a server that will not return
  skep member promote spare              make a learner a voter
  skep member transfer b                 transfer the leadership to b")]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the servers, and update their addresses in the client's config
    #[command(visible_alias = "ls")]
    List(ListOutput),
    /// Remove a server from the cluster, whether it runs or not
    #[command(visible_alias = "rm")]
    Remove(Named),
    /// Promote a learner to voter
    Promote(Named),
    /// Transfer the leadership to another voter
    Transfer {
        /// Name or number of the new leader [default: any voter]
        #[arg(default_value = "", hide_default_value = true)]
        member: String,
    },
}

#[derive(Args, Debug)]
struct Named {
    /// Name or number of the server
    member: String,
}

/// Lists or changes the servers.
///
/// # Errors
/// If the server cannot be reached, or refuses.
pub(crate) async fn run(args: MemberArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut client = MembersClient::new(ctx.connection().await?);
    match args.action {
        Action::List(args) => {
            let listed = list(ctx).await?;
            match args.format {
                Some(format) => {
                    output::write_list(format, listed.members.iter().map(entry))?;
                    output::write_error(pending_summary(&listed).trim_start());
                }
                None => output::write(&(table(&listed.members) + &pending_summary(&listed)))?,
            }
            warn_of_disagreements(ctx, &listed.members);
            remember(ctx, &listed)?;
        }
        Action::Remove(named) => {
            let request = request(&named.member);
            done(
                ctx,
                client.remove(request).await?.get_ref(),
                &format!("server {} removed\n{ROTATE}", named.member),
            )?;
        }
        Action::Promote(named) => {
            let before = client.list(ListMembersRequest {}).await?.into_inner().members;
            let voted = before
                .iter()
                .any(|member| member.voter && is_called(member, &named.member));
            let request = request(&named.member);
            let what = if voted {
                format!("server {} votes already", named.member)
            } else {
                format!("server {} promoted: it votes now", named.member)
            };
            done(ctx, client.promote(request).await?.get_ref(), &what)?;
        }
        Action::Transfer { member } => transfer(&mut client, &member).await?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn transfer(client: &mut MembersClient<Connection>, member: &str) -> anyhow::Result<()> {
    let members = client
        .transfer_leader(request(member))
        .await?
        .into_inner()
        .members;
    let leader = members.iter().find(|member| member.leads);
    let leader = leader.map_or("no server yet", |leader| leader.name.as_str());
    output::write(&format!("lead handed over: {leader} leads\n"))
}

/// Compares with name and number.
fn is_called(member: &MemberInfo, name: &str) -> bool {
    member.name == name || name.parse::<u64>().is_ok_and(|id| id == member.id)
}

fn request(member: &str) -> MemberRequest {
    MemberRequest {
        member: member.to_owned(),
    }
}

fn done(ctx: &Context, answer: &ListMembersResponse, what: &str) -> anyhow::Result<()> {
    output::write(&format!("{what}\n"))?;
    remember(ctx, answer)
}

/// The newest state format that the server's program supports; empty if it does not answer.
fn known(member: &MemberInfo) -> String {
    match member.newest_format {
        0 => String::new(),
        newest => newest.to_string(),
    }
}

/// Describes what the cluster, or an upgrade in progress, is waiting for.
fn pending_summary(listed: &ListMembersResponse) -> String {
    if listed.members.iter().all(|member| member.lag.is_none()) {
        return "\nNo leader answers. If the servers' addresses have changed, start each with --join and another one's new address.\n".to_owned();
    }
    let format = listed.format;
    let ahead = |member: &MemberInfo| member.newest_format > format;
    let behind = listed.members.iter().filter(|member| !ahead(member));
    let behind: Vec<&str> = behind.map(|member| member.name.as_str()).collect();
    if format == 0 || behind.is_empty() || !listed.members.iter().any(ahead) {
        return String::new();
    }
    format!(
        "\nThe cluster is at format {format} until every server knows a newer one: upgrade or start {}\n",
        behind.join(", ")
    )
}

/// Warns of each setting that the servers need alike, and have not.
pub(super) fn warn_of_disagreements(ctx: &Context, members: &[MemberInfo]) {
    let mut flags = BTreeMap::<&str, BTreeMap<&str, Vec<&str>>>::new();
    for member in members {
        for (flag, value) in &member.settings {
            flags
                .entry(flag)
                .or_default()
                .entry(value)
                .or_default()
                .push(&member.name);
        }
    }
    for (flag, values) in flags.iter().filter(|(_, values)| values.len() > 1) {
        let values = values
            .iter()
            .map(|(value, names)| format!("{value} on {}", names.join(", ")));
        ctx.warn(format_args!(
            "the servers differ in --{flag} ({}): restart those that are wrong with the right value",
            Vec::from_iter(values).join("; ")
        ));
    }
}

fn table(members: &[MemberInfo]) -> String {
    let mut table = Table::new([
        "NAME", "ID", "ADDRESS", "ROLE", "STATUS", "LAG", "VERSION", "FORMAT",
    ]);
    let has_leader = members.iter().any(|member| member.lag.is_some());
    for member in members {
        let (status, lag) = match member.lag {
            Some(_) if member.leads => ("Ready", String::new()),
            Some(lag) => ("Ready", lag.to_string()),
            None if member.version.is_empty() => ("Unreachable", "<unknown>".to_owned()),
            None if has_leader => ("Stalled", "<unknown>".to_owned()),
            None => ("NoLeader", "<unknown>".to_owned()),
        };
        table.push([
            member.name.clone(),
            member.id.to_string(),
            member.address.clone(),
            role(member).to_owned(),
            status.to_owned(),
            lag,
            member.version.clone(),
            known(member),
        ]);
    }
    table.render()
}

fn role(member: &MemberInfo) -> &'static str {
    match (member.leads, member.voter) {
        (true, _) => "leader",
        (_, true) if member.witness => "witness",
        (_, true) => "voter",
        _ => "learner",
    }
}

fn entry(member: &MemberInfo) -> Value {
    json!({
        "name": non_empty(&member.name),
        "id": member.id,
        "address": non_empty(&member.address),
        "role": role(member),
        "ready": member.lag.is_some(),
        "lag": member.lag,
        "version": non_empty(&member.version),
        "newestFormat": (member.newest_format != 0).then_some(member.newest_format),
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn servers_are_listed_with_their_part_and_how_they_do() {
        let member = |id: u64, voter, leads, lag| MemberInfo {
            id,
            name: format!("s{id}"),
            address: format!("10.0.0.{id}:7443"),
            voter,
            leads,
            lag,
            version: if id == 3 {
                String::new()
            } else {
                "0.1.0".to_owned()
            },
            newest_format: [2, 2, 0, 1][usize::try_from(id).unwrap() - 1],
            witness: id == 2,
            ..MemberInfo::default()
        };
        let members = [
            member(1, true, true, Some(0)),
            member(2, true, false, Some(3)),
            member(3, true, false, None),
            member(4, false, false, Some(0)),
        ];
        assert!(table(&[member(1, true, true, Some(0)), member(2, true, false, None)]).contains("Stalled"));
        assert!(table(&[member(1, true, false, None)]).contains("NoLeader"));
        expect![[r"
            NAME   ID   ADDRESS         ROLE      STATUS        LAG         VERSION   FORMAT
            s1     1    10.0.0.1:7443   leader    Ready                     0.1.0     2
            s2     2    10.0.0.2:7443   witness   Ready         3           0.1.0     2
            s3     3    10.0.0.3:7443   voter     Unreachable   <unknown>             
            s4     4    10.0.0.4:7443   learner   Ready         0           0.1.0     1
        "]]
        .assert_eq(&table(&members));
        let listed = |format| ListMembersResponse {
            members: members.to_vec(),
            format,
            api_address: String::new(),
        };
        expect![[r"

            The cluster is at format 1 until every server knows a newer one: upgrade or start s3, s4
        "]]
        .assert_eq(&pending_summary(&listed(1)));
        assert_eq!(pending_summary(&listed(2)), "");
    }
}
