//! `skep server status`: shows the status of this machine's server.

use std::{process::ExitCode, time::Duration};

use skep_cli::output;
use skep_client::target::Target;
use skep_grpc::seal_client::SealClient;
use skep_pki::tpm::Seal;
use skep_proto::{SealStatus, SealStatusRequest};

use super::HereArgs;

const WITHIN: Duration = Duration::from_secs(10);

/// Prints the status; fails if no server is running, or it waits for its passphrase.
///
/// # Errors
/// If the output cannot be written.
pub(super) async fn run(here: &HereArgs) -> anyhow::Result<ExitCode> {
    let Ok(channel) = Target::socket(here.data_dir.join("skep.sock"))
        .channel(WITHIN)
        .await
    else {
        output::write("No server runs on this machine, or it keeps its data elsewhere (--data-dir).\n")?;
        return Ok(ExitCode::FAILURE);
    };
    let status = SealClient::new(channel)
        .status(SealStatusRequest {})
        .await?
        .into_inner();
    let seal = Seal::of(&skep_server::key_file(&here.data_dir.join("server")));
    output::write(&shown(&status, seal.is_some()))?;
    Ok(if status.waits {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}

fn shown(status: &SealStatus, has_tpm: bool) -> String {
    if status.waits {
        return "This machine's server waits for its passphrase: run `skep server unlock`.\n".to_owned();
    }
    let guarded = match (status.guarded, has_tpm) {
        (true, true) => "by a passphrase and the TPM",
        (true, false) => "by a passphrase",
        (false, true) => "by the TPM",
        (false, false) => "by nothing but its file's mode",
    };
    format!(
        "This machine's server runs. Its data is sealed with key {}, guarded {guarded}.\n",
        status.key_id
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_server_gets_a_hint() {
        let waits = SealStatus {
            waits: true,
            guarded: true,
            key_id: String::new(),
        };
        assert!(shown(&waits, false).contains("`skep server unlock`"));
        let runs = SealStatus {
            waits: false,
            guarded: false,
            key_id: "0123abcd".to_owned(),
        };
        assert!(shown(&runs, false).contains("key 0123abcd, guarded by nothing"));
    }
}
