//! [`Journal`]: appends changes, starts segments, and deletes the oldest.
//!
//! Appends are not synced: after a crash the missing changes are taken from the state's own history, or become a gap.

use std::{collections::VecDeque, fs, io, path::PathBuf, sync::Arc, time::Duration};

use skep_api::{Time, steady_clock::Reading};
use skep_state::{State, StateEvent};
use skep_store::Vault;

use crate::{
    Archive, HistoryError,
    file::{Directory, Position},
    record::{Mark, Record},
    redact,
    segment::{Frame, Replay, Segment, batches},
};

/// A segment's changes take about this fraction of the retention, in bytes and in time.
const SEGMENTS: u32 = 16;

/// Below this much free disk space, nothing is recorded.
const FREE_MIB_MIN: u64 = 128;

/// If the clock is set back further than this, a new segment starts.
const CLOCK_STEP_MAX: Duration = Duration::from_secs(60);

/// The bounds of a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// The size of all segments together.
    pub bytes: u64,
    /// How far back the history reaches.
    pub age: Duration,
}

/// Whether a call of [`Journal::record`] found all changes since the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Continuity {
    /// No change is missing.
    Continued,
    /// The journal started again from a checkpoint.
    Restarted,
}

/// The writer of a history.
pub struct Journal {
    directory: Directory,
    retention: Retention,
    /// Oldest first.
    segments: VecDeque<Segment>,
    /// Of the last segment; `None` if there is none that can be continued.
    tail: Option<Tail>,
}

#[derive(Clone, Copy)]
struct Tail {
    start: Mark,
    end: Mark,
    checkpoint_bytes: u64,
    position: Position,
}

impl Journal {
    /// Opens the journal in a directory, which is created if it is missing. Damage is no error: it becomes a gap.
    ///
    /// # Errors
    /// If the directory or a file cannot be read.
    pub fn open(path: PathBuf, vault: Arc<dyn Vault>, retention: Retention) -> io::Result<Self> {
        fs::create_dir_all(&path)?;
        let directory = Directory { path, vault };
        let segments = directory
            .numbers()?
            .into_iter()
            .map(|number| Segment::open(&directory, number));
        let segments = segments.collect::<io::Result<VecDeque<_>>>()?;
        let tail = segments
            .back()
            .map(|last| Tail::find(&directory, last))
            .transpose()?
            .flatten();
        Ok(Self {
            directory,
            retention,
            segments,
            tail,
        })
    }

    /// Brings the journal up to this state, and within its bounds.
    ///
    /// # Errors
    /// If the disk is nearly full or fails, or the state is too large for the journal. The call can be repeated.
    pub fn record(&mut self, state: &State, clock: Reading) -> Result<Continuity, HistoryError> {
        let recorded = self.catch_up(state, clock.now);
        self.prune(clock)?;
        recorded
    }

    /// A reader of what is recorded so far; `state` is the present one.
    pub fn archive(&self, state: &State, now: Time) -> Archive {
        let starts = self
            .segments
            .iter()
            .filter_map(|segment| Some((segment.number, segment.start?)));
        Archive {
            directory: self.directory.clone(),
            segments: starts.collect(),
            horizon: self.horizon(now),
            present: Mark {
                time: now,
                revision: state.revision(),
            },
        }
    }

    fn catch_up(&mut self, state: &State, now: Time) -> Result<Continuity, HistoryError> {
        let tail = self.tail.filter(|tail| !tail.diverges(state, now));
        let missing = tail.and_then(|tail| Some((tail, state.changes_since(tail.end.revision).ok()?)));
        let Some((mut tail, events)) = missing else {
            self.checkpoint(state, now)?;
            return Ok(Continuity::Restarted);
        };
        if state.revision() > tail.end.revision {
            tail = self.append(tail, events, state, now)?;
        }
        if state.revision() == tail.end.revision && self.is_full(&tail, now) {
            self.checkpoint(state, tail.end.time)?;
        }
        Ok(Continuity::Continued)
    }

    fn append<'a>(
        &mut self,
        mut tail: Tail,
        events: impl Iterator<Item = &'a Arc<StateEvent>>,
        state: &State,
        now: Time,
    ) -> Result<Tail, HistoryError> {
        self.check_space()?;
        let mut writer = self.directory.append(tail.position)?;
        let records = events.map(|event| {
            // The servers' clocks differ; within a segment, time never goes back.
            let record = Record::of(event, event.time.min(now).max(tail.end.time), state);
            tail.end = record.mark;
            record
        });
        for batch in batches(records, Record::bytes) {
            Frame::Changes(batch).write(&mut writer)?;
        }
        tail.position = writer.position;
        self.tail = Some(tail);
        self.segments.back_mut().expect("a tail has its segment").bytes = tail.position.bytes;
        Ok(tail)
    }

    fn checkpoint(&mut self, state: &State, time: Time) -> Result<(), HistoryError> {
        self.check_space()?;
        // If this fails, the full segment must not grow further.
        self.tail = None;
        let number = self.segments.back().map_or(1, |last| last.number + 1);
        let start = Mark {
            time,
            revision: state.revision(),
        };
        let objects = state
            .all_objects()
            .filter(|object| redact::is_recorded(object))
            .map(|object| (object.meta().uid.clone(), redact::document(object)));
        let position = self.directory.create(number, |writer| {
            Frame::Head(start).write(writer)?;
            for batch in batches(objects, |(_, document)| document.len()) {
                Frame::Objects(batch).write(writer)?;
                if writer.position.bytes > self.retention.bytes / 4 {
                    return Err(HistoryError::TooSmall);
                }
            }
            Ok(Frame::CheckpointEnd.write(writer)?)
        })?;
        self.segments.push_back(Segment {
            number,
            bytes: position.bytes,
            start: Some(start),
        });
        self.tail = Some(Tail::new(start, position));
        Ok(())
    }

    fn is_full(&self, tail: &Tail, now: Time) -> bool {
        let bytes = tail.position.bytes - tail.checkpoint_bytes;
        let large = bytes
            > tail
                .checkpoint_bytes
                .max(self.retention.bytes / u64::from(SEGMENTS));
        let long = tail.end.time.since(tail.start.time) > self.retention.age / SEGMENTS;
        let expired = bytes > 0 && tail.end.time < self.horizon(now);
        large || long || expired
    }

    fn prune(&mut self, clock: Reading) -> io::Result<()> {
        while let Some(oldest) = self.segments.front() {
            let bytes: u64 = self.segments.iter().map(|segment| segment.bytes).sum();
            let next = self.segments.iter().skip(1).find_map(|segment| segment.start);
            let is_old = |next: Mark| {
                next.time < self.horizon(clock.now) && clock.has_expired(next.time.plus(self.retention.age))
            };
            if bytes <= self.retention.bytes && !next.is_some_and(is_old) {
                return Ok(());
            }
            fs::remove_file(self.directory.file(oldest.number))?;
            self.segments.pop_front();
        }
        self.tail = None;
        Ok(())
    }

    fn horizon(&self, now: Time) -> Time {
        let age = i64::try_from(self.retention.age.as_millis()).unwrap_or(i64::MAX);
        Time::from_millis(now.as_millis().saturating_sub(age))
    }

    fn check_space(&self) -> Result<(), HistoryError> {
        let disk = nix::sys::statvfs::statvfs(&self.directory.path).map_err(io::Error::from)?;
        if disk.blocks_available() * disk.fragment_size() < FREE_MIB_MIN << 20 {
            return Err(HistoryError::NoSpace(FREE_MIB_MIN));
        }
        Ok(())
    }
}

impl Tail {
    fn new(start: Mark, position: Position) -> Self {
        Self {
            start,
            end: start,
            checkpoint_bytes: position.bytes,
            position,
        }
    }

    fn find(directory: &Directory, segment: &Segment) -> io::Result<Option<Self>> {
        let (Some(start), Some(mut replay)) = (segment.start, Replay::open(directory, segment.number, drop)?)
        else {
            return Ok(None);
        };
        let mut tail = Self::new(start, replay.position());
        while let Some(record) = replay.record()? {
            tail.end = record.mark;
        }
        tail.position = replay.position();
        Ok(Some(tail))
    }

    /// True if the clock was set back, or the state was restored from a backup and uses recorded revisions again. A state
    /// that is only replaying its log has the old times.
    fn diverges(&self, state: &State, now: Time) -> bool {
        let last = state
            .changes_since(state.revision().saturating_sub(1))
            .ok()
            .and_then(Iterator::last);
        let reused =
            last.is_some_and(|event| event.revision < self.end.revision && event.time > self.end.time);
        reused || self.end.time.since(now) > CLOCK_STEP_MAX
    }
}
