//! [`Repeats`]: recognises the lines that a log stream delivers again. Pure.
//!
//! A stream repeats lines at its start, and Docker can begin a file again after a rotation. Timestamps also go back when
//! the clock is set back, and those lines are new.

use std::time::Duration;

use skep_proto::LogLine;

use super::cursors::Cursor;

/// For one stream of the engine. Times are in nanoseconds since the Unix epoch.
pub(super) struct Repeats {
    cursor: Cursor,
    /// For standard output and standard error: true until a line is past the cursor.
    is_repeating: [bool; 2],
    opened: i128,
    now: i128,
    /// The greatest lead of the wall clock over the monotonic clock.
    lead_max: i128,
    /// The furthest that the wall clock was set back since `opened`.
    set_back_max: i128,
}

impl Repeats {
    pub(super) fn new(cursor: Cursor, now: i128) -> Self {
        Self {
            cursor,
            is_repeating: [true; 2],
            opened: now,
            now,
            lead_max: now,
            set_back_max: 0,
        }
    }

    /// Takes the wall clock, and the monotonic time since the stream was opened.
    pub(super) fn observe_clock(&mut self, now: i128, elapsed: Duration) {
        let lead = now - elapsed.as_nanos().cast_signed();
        self.now = now;
        self.lead_max = self.lead_max.max(lead);
        self.set_back_max = self.set_back_max.max(self.lead_max - lead);
    }

    /// True for a new line, and in case of doubt.
    pub(super) fn admit(&mut self, line: &LogLine) -> bool {
        let stream = usize::from(line.stderr);
        let last = i128::from(self.cursor[stream]);
        let step_back = last - i128::from(line.time_nanos);
        let restarts = (self.opened..=self.now).contains(&last) && step_back > self.set_back_max;
        let is_repeated = restarts || self.is_repeating[stream] && step_back >= 0;
        self.is_repeating[stream] = is_repeated;
        if !is_repeated {
            self.cursor[stream] = line.time_nanos;
        }
        !is_repeated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of a stream that was opened at 100 with the cursor at 50, and is read at 200.
    fn admitted(set_back: u64, times: &[i64]) -> Vec<i64> {
        let mut repeats = Repeats::new([50; 2], 100);
        repeats.observe_clock(200, Duration::from_nanos(100 + set_back));
        let mut times = times.to_vec();
        times.retain(|time| {
            repeats.admit(&LogLine {
                time_nanos: *time,
                ..LogLine::default()
            })
        });
        times
    }

    #[test]
    fn a_file_that_begins_again_is_shipped_once() {
        assert_eq!(
            admitted(0, &[40, 50, 110, 120, 120, 110, 120, 120, 130]),
            [110, 120, 120, 130]
        );
    }

    #[test]
    fn no_line_is_lost_when_the_clock_is_set_back() {
        assert_eq!(admitted(30, &[140, 115, 150]), [140, 115, 150]);
        assert_eq!(admitted(0, &[80, 60, 900, 70]), [80, 60, 900, 70]);
    }
}
