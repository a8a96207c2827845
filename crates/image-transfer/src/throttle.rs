//! Adapts a transfer to its link: the size of its pieces, and a rate limit.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_sys::Locked;
use tokio::time::Instant;

const PIECE_BYTES_MIN: u64 = 2 << 10;
const PIECE_BYTES_FIRST: u64 = 4 << 10;
pub(crate) const PIECE_BYTES_MAX: u64 = 256 << 10;

/// Pieces may share a connection with heartbeats, which must not queue behind them for long.
const PIECE_TIME: Duration = Duration::from_secs(1);

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct Throttle(Arc<Mutex<State>>);

struct State {
    piece_bytes: u64,
    /// 0 is unlimited.
    bytes_per_second: u64,
    /// When the bytes admitted so far have had their time.
    due: Instant,
}

impl Throttle {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            piece_bytes: PIECE_BYTES_FIRST,
            bytes_per_second: 0,
            due: Instant::now(),
        })))
    }

    pub(crate) fn limit(&self, bytes_per_second: u64) {
        self.0.locked().bytes_per_second = bytes_per_second;
    }

    pub(crate) fn piece_bytes(&self) -> u64 {
        let state = self.0.locked();
        match state.bytes_per_second {
            0 => state.piece_bytes,
            rate => (rate / 8).clamp(PIECE_BYTES_MIN, state.piece_bytes),
        }
    }

    /// Records how long a piece took.
    pub(crate) fn measure(&self, bytes: u64, took: Duration) {
        let factor = (PIECE_TIME.as_secs_f64() / took.as_secs_f64()).min(4.0);
        self.0.locked().piece_bytes =
            ((bytes as f64 * factor) as u64).clamp(PIECE_BYTES_MIN, PIECE_BYTES_MAX);
    }

    /// Waits until the limit allows for these bytes.
    pub(crate) async fn admit(&self, bytes: u64) {
        let start = {
            let mut state = self.0.locked();
            if state.bytes_per_second == 0 {
                return;
            }
            let start = state.due.max(Instant::now());
            state.due = start + Duration::from_secs_f64(bytes as f64 / state.bytes_per_second as f64);
            start
        };
        tokio::time::sleep_until(start).await;
    }
}
