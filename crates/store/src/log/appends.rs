//! Group commit: appends that arrive while the disk is busy share the next fsync.

use std::{io, sync::Mutex};

use openraft::storage::IOFlushed;
use skep_sys::Locked;
use tokio::sync::Notify;

use super::Log;
use crate::{pace::Delay, raft::Types};

/// Appends in the log's buffer that are not durable yet.
#[derive(Default)]
pub(super) struct Appends {
    waiting: Mutex<Vec<IOFlushed<Types>>>,
    come: Notify,
}

impl Appends {
    /// To be called after the entries were added to the log's buffer.
    pub(super) fn add(&self, callback: IOFlushed<Types>) {
        self.lock().push(callback);
        self.come.notify_one();
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<IOFlushed<Types>>> {
        self.waiting.locked()
    }
}

impl Log {
    /// Makes appends durable in batches, until dropped. Without this task, no append completes.
    pub(crate) async fn flush_appends(self) {
        loop {
            self.appends.come.notified().await;
            let callbacks = std::mem::take(&mut *self.appends.lock());
            if callbacks.is_empty() {
                continue;
            }
            let result = self.measured(Delay::Flush, |_| Ok(())).await;
            for callback in callbacks {
                callback.io_completed(match &result {
                    Ok(()) => Ok(()),
                    Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
                });
            }
        }
    }
}
