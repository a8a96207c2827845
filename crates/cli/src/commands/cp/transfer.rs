//! Streams an archive to or from a container, with a progress bar on a terminal.

use std::path::PathBuf;

use anyhow::bail;
use indicatif::ProgressBar;
use skep_client::{
    Context,
    stream::{PodStream, input, next},
};
use skep_proto::{CopyStart, exec_input::Input, exec_output::Output};
use skep_sys_archive::{Destination, Packed, Root};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::output::progress;

pub(super) async fn upload(ctx: &Context, source: PathBuf, start: CopyStart) -> anyhow::Result<()> {
    let (PodStream { sender, mut answers }, _) = PodStream::connect(ctx, Input::Copy(start)).await?;
    let send = async {
        let mut packed = skep_sys_archive::pack(Root::LOCAL, source);
        let bar = progress(0);
        while let Some(message) = packed.recv().await {
            match message? {
                Packed::Size(bytes) => bar.set_length(bytes),
                Packed::Skipped(warning) => warn(&bar, &warning),
                Packed::Data(data) => {
                    bar.inc(data.len() as u64);
                    // If the stream has ended, the response has the cause.
                    drop(sender.send(input(Input::Stdin(data))).await);
                }
            }
        }
        drop(sender.send(input(Input::StdinClosed(true))).await);
        anyhow::Ok(())
    };
    let confirmed = async {
        while !matches!(next(&mut answers).await?, Output::ExitCode(_)) {}
        Ok(())
    };
    unless_interrupted(futures::future::try_join(send, confirmed))
        .await?
        .map(drop)
}

pub(super) async fn download(
    ctx: &Context,
    start: CopyStart,
    destination: Destination,
) -> anyhow::Result<()> {
    let (mut stream, opened) = PodStream::connect(ctx, Input::Copy(start)).await?;
    let (sender, chunks) = mpsc::channel(1);
    let answers = &mut stream.answers;
    let receive = async move {
        let bar = progress(opened.bytes);
        while !sender.is_closed() {
            match next(answers).await? {
                Output::Stdout(data) => {
                    bar.inc(data.len() as u64);
                    // If unpacking has ended, its result has the cause.
                    drop(sender.send(data).await);
                }
                Output::Stderr(warning) => warn(&bar, &String::from_utf8_lossy(&warning)),
                _ => break,
            }
        }
        anyhow::Ok(())
    };
    // Unpacking is awaited in any case: it removes the file that it could not complete.
    let (received, unpacked) = tokio::join!(
        unless_interrupted(receive),
        skep_sys_archive::unpack(destination, ReceiverStream::new(chunks))
    );
    received??;
    Ok(unpacked?)
}

/// Turns Ctrl-C into an error.
pub(crate) async fn unless_interrupted<T>(work: impl Future<Output = T>) -> anyhow::Result<T> {
    tokio::select! {
        done = work => Ok(done),
        Ok(()) = tokio::signal::ctrl_c() => bail!("interrupted: the copy is incomplete"),
    }
}

fn warn(bar: &ProgressBar, warning: &str) {
    bar.suspend(|| eprintln!("Warning: {warning}"));
}
