//! `skep server lock`: sets the passphrase of a server's encryption key, or rotates the key.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context as _, bail};
use clap::Args;
use skep_cli::output;
use skep_client::target::Target;
use skep_grpc::seal_client::SealClient;
use skep_pki::{KeyFile, Keys};
use skep_proto::{ReloadRequest, ReloadResponse, SealStatusRequest};

use super::HereArgs;
use crate::passphrase::PassphraseArgs;

/// Timeout: a server may have to wait for others before the old key is no longer needed.
const WITHIN: Duration = Duration::from_secs(180);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  skep server lock                set a passphrase, which is required at each start of the server
  skep server lock --rotate       replace the key, and encrypt all data again
  skep server lock --remove       remove the passphrase

A running server needs no restart; a stopped one applies the change at its next start. The first
passphrase also replaces the key, as the old one was stored in plaintext.
If the passphrase is lost, so is the data on this machine; other servers have keys of their own,
and this one can join again. If standard input is not a terminal, its first line is the current
passphrase, if there is one, and the next line the new one.")]
pub(super) struct LockArgs {
    #[command(flatten)]
    here: HereArgs,
    #[command(flatten)]
    new: PassphraseArgs,
    /// Read the current passphrase from the first line of this file, - for standard input [default: prompt]
    #[arg(long, value_name = "FILE")]
    old_passphrase_file: Option<PathBuf>,
    /// Remove the passphrase
    #[arg(long, conflicts_with = "passphrase_file")]
    remove: bool,
    /// Rotate the key; the passphrase stays the same unless --passphrase-file is given
    #[arg(long, conflicts_with = "remove")]
    rotate: bool,
}

/// Changes the passphrase or the key.
///
/// # Errors
/// If there is no key, the current passphrase is wrong, or the file cannot be written.
pub(super) async fn run(args: LockArgs) -> anyhow::Result<ExitCode> {
    let path = skep_server::key_file(&args.here.data_dir.join("server"));
    let (mut keys, old) = present(&path, args.old_passphrase_file.as_deref()).await?;
    let was_guarded = keys.is_guarded();
    if args.remove && !was_guarded {
        bail!(
            "no passphrase is set for the key in {}: there is none to remove",
            path.display()
        );
    }
    let sets = !args.remove && (!args.rotate || args.new.passphrase_file.is_some());
    let new = if sets {
        Some(args.new.read_new("New passphrase: ")?)
    } else {
        None
    };
    let rotates = args.rotate || (sets && !was_guarded);
    let passphrase = new.clone().or(old).filter(|_| !args.remove);
    let work = move || {
        if args.remove {
            keys.remove_passphrase()?;
        }
        if let Some(new) = &new {
            keys.set_passphrase(new)?;
        }
        if rotates {
            keys.rotate()?;
        }
        Ok::<_, skep_pki::SealError>(keys)
    };
    let keys = tokio::task::spawn_blocking(work).await??;
    let socket = args.here.data_dir.join("skep.sock");
    if Target::socket(&socket).channel(WITHIN).await.is_err() {
        // No server is running that would do this itself.
        skep_server::seal_home(&args.here.data_dir, &keys)?;
    }
    let guarded = if keys.is_guarded() {
        "A passphrase guards"
    } else {
        "No passphrase guards"
    };
    output::write(&format!("{guarded} the key in {} now.\n", path.display()))?;
    let reloaded = request_reload(&socket, passphrase.unwrap_or_default()).await;
    output::write(&reload_summary(&reloaded, rotates))?;
    Ok(ExitCode::SUCCESS)
}

/// The current keys and their passphrase.
async fn present(path: &Path, passphrase_file: Option<&Path>) -> anyhow::Result<(Keys, Option<String>)> {
    let missing = || {
        format!(
            "there is no key in {}: start the server first, or name the directory that it was started with (--data-dir)",
            path.display()
        )
    };
    let file = KeyFile::find(path)?.with_context(missing)?;
    let given = if file.is_locked() {
        let old = PassphraseArgs {
            passphrase_file: passphrase_file.map(Path::to_owned),
        };
        Some(old.read("Present passphrase of this server's key: ")?)
    } else {
        None
    };
    let passphrase = given.clone();
    let keys = tokio::task::spawn_blocking(move || file.unlock(given.as_deref())).await??;
    Ok((keys, passphrase))
}

/// Makes a running server read the file again; `None` if none is running, or it waits for its passphrase.
async fn request_reload(socket: &Path, passphrase: String) -> Option<Result<ReloadResponse, tonic::Status>> {
    let channel = Target::socket(socket).channel(WITHIN).await.ok()?;
    let mut server = SealClient::new(channel);
    let status = server.status(SealStatusRequest {}).await.ok()?.into_inner();
    if status.waits {
        return None;
    }
    let reloaded = server.reload(ReloadRequest { passphrase }).await;
    Some(reloaded.map(tonic::Response::into_inner))
}

fn reload_summary(reloaded: &Option<Result<ReloadResponse, tonic::Status>>, rotates: bool) -> String {
    match reloaded {
        None if rotates => "The server seals all there is with the new key when it starts next.\n".to_owned(),
        None => "The server notices when it starts next.\n".to_owned(),
        Some(Ok(done)) if done.still_there.is_empty() && rotates => format!(
            "The server has sealed all there is with the new key, {}, and forgotten the old one.\n",
            done.key_id
        ),
        Some(Ok(done)) if done.still_there.is_empty() => {
            format!(
                "The server goes on; its data is sealed with key {}.\n",
                done.key_id
            )
        }
        Some(Ok(done)) => format!(
            "The server seals with key {} from now on. It still keeps the old one, until its next start: {}.\n",
            done.key_id, done.still_there
        ),
        Some(Err(status)) => format!(
            "The server goes on as before, and follows when it starts next: {}.\n",
            status.message()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_shows_whether_the_old_key_is_still_needed() {
        let done = |still_there: &str| {
            Some(Ok(ReloadResponse {
                key_id: "0123abcd".to_owned(),
                still_there: still_there.to_owned(),
            }))
        };
        assert!(reload_summary(&None, true).contains("when it starts next"));
        let all = reload_summary(&done(""), true);
        assert!(all.contains("0123abcd, and forgotten the old one"), "{all}");
        let kept = reload_summary(&done("the log still holds entries"), true);
        assert!(kept.contains("until its next start: the log"), "{kept}");
    }
}
