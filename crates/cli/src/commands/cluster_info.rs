//! `skep cluster-info`: shows the cluster's address and status.

use std::{process::ExitCode, time::Duration};

use clap::Args;
use skep_client::Context;
use skep_proto::InfoResponse;

use super::version::info;
use crate::{duration, output};

/// Arguments of `skep cluster-info`.
#[derive(Args, Debug)]
pub(crate) struct ClusterInfoArgs {}

/// Shows the server's address and statistics.
///
/// # Errors
/// If the server cannot be reached.
pub(crate) async fn run(_: ClusterInfoArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let info = info(ctx).await?;
    output::write(&shown(&info))?;
    Ok(ExitCode::SUCCESS)
}

fn shown(info: &InfoResponse) -> String {
    let leader = match info.leader_id {
        0 => "no leader is known".to_owned(),
        leader if leader == info.server_id => "this one leads".to_owned(),
        leader => format!("server {leader} leads"),
    };
    format!(
        "skep control plane is running at {}\n\
         Cluster {}: server {} ({leader}), version {}, format {}, {} objects, revision {}, up for {}\n\n\
         To see what runs, use 'skep get all -A'; to see what happened, use 'skep events -A'.\n",
        info.addresses.join(", "),
        info.cluster_id,
        info.server_id,
        info.version,
        info.format.max(1),
        info.objects,
        info.revision,
        duration::human(Duration::from_secs(info.uptime_seconds)),
    )
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn cluster_info_shows_address_and_leader() {
        let info = InfoResponse {
            version: "0.1.0".to_owned(),
            cluster_id: "c0ffee".to_owned(),
            server_id: 1,
            leader_id: 1,
            revision: 42,
            objects: 7,
            uptime_seconds: 125,
            addresses: vec![
                "unix:///var/lib/skep/skep.sock".to_owned(),
                "http://127.0.0.1:7443".to_owned(),
            ],
            format: 2,
            ..InfoResponse::default()
        };
        expect![[r"
            skep control plane is running at unix:///var/lib/skep/skep.sock, http://127.0.0.1:7443
            Cluster c0ffee: server 1 (this one leads), version 0.1.0, format 2, 7 objects, revision 42, up for 2m5s

            To see what runs, use 'skep get all -A'; to see what happened, use 'skep events -A'.
        "]]
        .assert_eq(&shown(&info));
    }
}
