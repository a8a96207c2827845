//! `skep resolve`: what a pod finds when it looks up a name, and why.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use skep_api::Kind;
use skep_client::Context;
use skep_proto::{ResolveRequest, ResolvedName};

use crate::{
    args::parse_target,
    output::{self, Table},
};

/// Records of one name that are shown.
const RECORDS_MAX: usize = 3;

/// Arguments of `skep resolve`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep resolve web
  skep resolve web.shop --from pod/api-0
  skep resolve _http._tcp.web.shop
  skep resolve 10.96.0.1")]
pub(crate) struct ResolveArgs {
    /// The name as a program writes it, or an IP address whose name is looked up
    name: String,
    /// The pod that sends the query; any pod of the namespace where not stated
    #[arg(long, value_name = "POD")]
    from: Option<String>,
}

/// Shows the names that are tried, up to the one that is found.
///
/// # Errors
/// Where the pod is unknown or the server cannot be reached.
pub(crate) async fn run(args: ResolveArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = ResolveRequest {
        name: args.name,
        namespace: ctx.namespace().to_owned(),
        pod: args.from.as_deref().map(pod).transpose()?.unwrap_or_default(),
    };
    let names = ctx.client().await?.resolve(request).await?.into_inner().names;
    output::write(&shown(&names))?;
    let found = names.iter().any(|name| name.outside || !name.records.is_empty());
    Ok(if found {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn pod(word: &str) -> anyhow::Result<String> {
    match parse_target(word, Kind::Pod)? {
        (Kind::Pod, name) => Ok(name),
        (kind, _) => bail!("--from takes a pod such as pod/web-0, not a {}", kind.singular()),
    }
}

fn shown(names: &[ResolvedName]) -> String {
    let mut table = Table::new(["NAME", "FOUND", "WHY"]);
    for name in names {
        let mut found = name.records.iter().take(RECORDS_MAX).cloned().collect::<Vec<_>>();
        if name.records.len() > RECORDS_MAX {
            found.push(format!("{} more", name.records.len() - RECORDS_MAX));
        }
        let found = match (found.is_empty(), name.outside) {
            (true, true) => "?".to_owned(),
            (true, false) => "-".to_owned(),
            _ => found.join(", "),
        };
        table.push([name.name.clone(), found, name.reason.clone()]);
    }
    table.render()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn name(name: &str, records: &[&str], outside: bool, reason: &str) -> ResolvedName {
        ResolvedName {
            name: name.to_owned(),
            records: records.iter().map(|record| (*record).to_owned()).collect(),
            outside,
            reason: reason.to_owned(),
        }
    }

    #[test]
    fn every_name_that_is_tried_has_a_line() {
        let many = ["A 10.78.1.1"; 7];
        expect![[r#"
            NAME                         FOUND                                           WHY
            api.shop.svc.cluster.local   -                                               there is no Service shop/api
            db.shop.svc.cluster.local    A 10.78.1.1, A 10.78.1.1, A 10.78.1.1, 4 more   7 ready endpoints
            api                          ?                                               not a name of the cluster
        "#]]
        .assert_eq(&shown(&[
            name("api.shop.svc.cluster.local", &[], false, "there is no Service shop/api"),
            name("db.shop.svc.cluster.local", &many, false, "7 ready endpoints"),
            name("api", &[], true, "not a name of the cluster"),
        ]));
    }

    #[test]
    fn only_pods_can_query() {
        assert_eq!(pod("web-0").unwrap(), "web-0");
        assert_eq!(pod("pod/web-0").unwrap(), "web-0");
        let error = pod("deploy/web").unwrap_err().to_string();
        assert_eq!(error, "--from takes a pod such as pod/web-0, not a deployment");
    }
}
