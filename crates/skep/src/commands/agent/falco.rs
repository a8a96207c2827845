//! `skep agent falco`: passes Falco's JSON output from standard input to the agent of this machine.

use std::process::ExitCode;

use anyhow::{anyhow, ensure};
use skep_client::Context;
use skep_proto::FalcoRequest;
use tokio::io::{self, AsyncBufReadExt, AsyncReadExt, BufReader};

use super::{HereArgs, local};

const LINE_BYTES_MAX: usize = 256 << 10;

/// Runs until the input ends, whatever fails meanwhile. The exit code is 1 if a line was lost.
///
/// # Errors
/// If standard input cannot be read.
pub(super) async fn run(here: &HereArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut input = BufReader::new(io::stdin());
    let mut number = 0_u64;
    let mut is_new_line = true;
    let mut code = ExitCode::SUCCESS;
    loop {
        let mut line = Vec::new();
        if (&mut input)
            .take(LINE_BYTES_MAX as u64 + 1)
            .read_until(b'\n', &mut line)
            .await?
            == 0
        {
            return Ok(code);
        }
        number += u64::from(is_new_line);
        if is_new_line
            && !line.trim_ascii().is_empty()
            && let Err(error) = send(here, ctx, &line).await
        {
            eprintln!("line {number}: {error}");
            code = ExitCode::FAILURE;
        }
        is_new_line = line.ends_with(b"\n");
    }
}

/// Connects each time, as the agent may restart.
async fn send(here: &HereArgs, ctx: &Context, line: &[u8]) -> anyhow::Result<()> {
    ensure!(
        line.len() <= LINE_BYTES_MAX,
        "is longer than {LINE_BYTES_MAX} bytes"
    );
    let line = String::from_utf8_lossy(line).into_owned();
    let answer = local::client(&here.data_dir, ctx)
        .await?
        .falco(FalcoRequest { line })
        .await;
    answer.map(drop).map_err(|status| anyhow!("{}", status.message()))
}
