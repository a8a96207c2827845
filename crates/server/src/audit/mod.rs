//! The audit log: selects events by the policy, and hands them to a writer that never delays a request.

mod file;
mod queue;
mod tap;

use std::{net::IpAddr, path::PathBuf, sync::Arc};

use skep_access::{
    Attributes, Caller,
    audit::{Event, Level, Origin, Policy, Trail},
};

use self::{
    file::RotatingFile,
    queue::Queue,
    tap::{Tap, Taps},
};
use crate::{clock::now, stamp::uid};

/// Settings of the audit log.
#[derive(Clone, Debug)]
pub struct AuditConfig {
    /// The file; rotated ones get the suffixes `.1`, `.2` and so on.
    pub path: PathBuf,
    /// Selects the events.
    pub policy: Policy,
    /// The size at which the file is rotated.
    pub bytes_max: u64,
    /// The number of rotated files to keep; at least 1.
    pub backups: u32,
}

pub(crate) struct Audit {
    policy: Policy,
    queue: Queue,
    taps: Arc<Taps>,
}

/// Writes the events of a request when dropped, so also if the client disconnects.
pub(crate) struct AuditedRequest {
    audit: Arc<Audit>,
    pub trail: Arc<Trail>,
    /// The HTTP status of the response.
    pub code: Option<u16>,
}

impl Audit {
    pub(crate) fn open(config: AuditConfig) -> Result<Self, String> {
        let taps = Arc::<Taps>::default();
        let copies = taps.clone();
        let queue = RotatingFile::open(&config.path, config.bytes_max, config.backups)
            .and_then(|mut file| {
                Queue::start(move |line| {
                    copies.push(line);
                    file.append(line)
                })
            })
            .map_err(|error| format!("--audit-log-path {}: {error}", config.path.display()))?;
        Ok(Self {
            policy: config.policy,
            queue,
            taps,
        })
    }

    /// A copy of the lines that are written from now on.
    pub(crate) fn tap(&self) -> Arc<Tap> {
        self.taps.add()
    }

    /// The events lost since the start, because the disk was too slow or full.
    pub(crate) fn dropped(&self) -> u64 {
        self.queue.dropped()
    }

    /// Writes a line that belongs to no request, whatever the policy.
    pub(crate) fn write(&self, line: &serde_json::Value) {
        self.queue.push(format!("{line}\n"));
    }

    pub(crate) fn begin(
        self: &Arc<Self>,
        request: &http::request::Parts,
        address: Option<IpAddr>,
    ) -> AuditedRequest {
        let user_agent = request
            .headers
            .get(http::header::USER_AGENT)
            .and_then(|value| value.to_str().ok());
        let origin = Origin {
            id: uid(),
            path: request.uri.path().to_owned(),
            address,
            user_agent: user_agent.unwrap_or_default().to_owned(),
            received: now(),
        };
        AuditedRequest {
            audit: self.clone(),
            trail: Arc::new(Trail::new(origin)),
            code: None,
        }
    }

    /// Records a decision on a client's request, with its reason. The server's own callers have no trail.
    pub(crate) fn record(&self, caller: &Caller, request: &Attributes, decision: Result<String, String>) {
        let Some(trail) = &caller.trail else { return };
        let level = self.policy.level(caller.authenticated(), request);
        let event = Event::new(
            level,
            caller.user.clone(),
            caller.impersonator.clone(),
            request.clone(),
            decision,
        );
        if let Some(late) = trail.hold(event)
            && level != Level::None
        {
            self.queue.push(late.line(&trail.origin, None, now()));
        }
    }
}

impl Drop for AuditedRequest {
    fn drop(&mut self) {
        for event in self.trail.close() {
            self.audit
                .queue
                .push(event.line(&self.trail.origin, self.code, now()));
        }
    }
}
