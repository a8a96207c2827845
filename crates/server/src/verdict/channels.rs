//! Reads the channels of `--dashboard-channel`, so that the troubles of their sites are findings of this server.

use std::{path::PathBuf, sync::Arc, time::Duration};

use skep_deploy_fleet::Channel;
use skep_observe_verdict::{Code, Finding, Subject};
use skep_sys::Locked;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::{sleep, timeout},
};

use super::Judge;
use crate::clock::now;

const PAUSE: Duration = Duration::from_secs(5);

/// A directory may be on a disk that hangs.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

struct Watched {
    directory: PathBuf,
    channel: Option<Channel>,
    /// A read that hangs is awaited, not begun again.
    reading: Option<JoinHandle<(Option<Channel>, Vec<Finding>)>>,
}

/// Runs until the server ends.
pub(crate) async fn watch_channels(judge: Arc<Judge>, directories: Vec<PathBuf>) {
    let mut all = Vec::from_iter(directories.into_iter().map(|directory| Watched {
        directory,
        channel: None,
        reading: None,
    }));
    let watch = async {
        if all.is_empty() {
            return std::future::pending::<()>().await;
        }
        loop {
            let findings = futures::future::join_all(all.iter_mut().map(Watched::findings)).await;
            *judge.of_channels.locked() = findings.concat();
            sleep(PAUSE).await;
        }
    };
    judge.replica.shutdown.run_until_cancelled(watch).await;
}

impl Watched {
    async fn findings(&mut self) -> Vec<Finding> {
        let reading = self.reading.get_or_insert_with(|| {
            let (directory, channel) = (self.directory.clone(), self.channel.take());
            spawn_blocking(move || {
                let read = channel
                    .map_or_else(|| Channel::open(&directory), Ok)
                    .and_then(|channel| {
                        let findings = channel.view(|plan, sites| {
                            plan.findings(sites, (&channel.name(), &directory.display().to_string()), now())
                        })?;
                        Ok((Some(channel), findings))
                    });
                read.unwrap_or_else(|error| (None, unreadable(&directory, &format!("{error:#}"))))
            })
        });
        let Ok(ended) = timeout(READ_TIMEOUT, reading).await else {
            return unreadable(&self.directory, "its disk does not answer");
        };
        self.reading = None;
        let (channel, findings) =
            ended.unwrap_or_else(|error| (None, unreadable(&self.directory, &error.to_string())));
        self.channel = channel;
        findings
    }
}

fn unreadable(directory: &std::path::Path, why: &str) -> Vec<Finding> {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let code = Code::ChannelUnreadable;
    vec![Finding::new(
        code,
        Subject::Channel(&name),
        format!("channel {name} cannot be read: {why}"),
        code.entry().1,
    )]
}
