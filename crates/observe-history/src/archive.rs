//! [`Archive`]: answers queries from the segments.
//!
//! Gaps are not stored. A segment that does not reach the revision at which the next one starts has one at its end.

use std::collections::HashMap;

use skep_api::{Object, Time};
use skep_proto::{ChangesResponse, HistoryGap};
use skep_state::State;

use crate::{HistoryError, Query, Scope, changes::Timeline, file::Directory, record::Mark, segment::Replay};

/// The reader of a history. It does not hold up the journal.
pub struct Archive {
    pub(crate) directory: Directory,
    /// Numbers and starts, oldest first.
    pub(crate) segments: Vec<(u64, Mark)>,
    /// Earlier times have expired, even if a segment still covers them.
    pub(crate) horizon: Time,
    pub(crate) present: Mark,
}

struct Span {
    number: u64,
    start: Mark,
    /// The start of the next segment, or the present.
    next: Mark,
}

impl Archive {
    /// The state after all changes up to a time. Its Secrets have no values.
    ///
    /// # Errors
    /// If the history does not cover the time, or cannot be read.
    pub fn state_at(&self, time: Time) -> Result<State, HistoryError> {
        let span = self
            .spans()
            .rfind(|span| span.start.time <= time && self.horizon <= time);
        let span = span.ok_or(HistoryError::TooEarly(self.beginning()))?;
        let gap = |from: Mark| HistoryError::Gap {
            from: from.time,
            to: span.next.time,
        };
        let mut documents = HashMap::new();
        let replay = Replay::open(&self.directory, span.number, |batch| documents.extend(batch))?;
        let mut replay = replay.ok_or(gap(span.start))?;
        let mut reached = span.start;
        loop {
            let record = match replay.record()? {
                Some(record) if record.mark.time <= time => record,
                None if reached.revision < span.next.revision => return Err(gap(reached)),
                _ => break,
            };
            reached = record.mark;
            match record.document {
                Some(document) => documents.insert(record.uid, document),
                None => documents.remove(&record.uid),
            };
        }
        let objects = documents
            .into_values()
            .map(|document| skep_api::Object::from_json(document.as_bytes()));
        let objects: Vec<Object> = objects.collect::<Result<_, _>>().map_err(HistoryError::Object)?;
        Ok(State::from_objects(reached.revision, objects))
    }

    /// The changes of a period with their effects, of the objects in the scopes that `may_list` allows.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn changes(
        &self,
        query: &Query,
        mut may_list: impl FnMut(Scope<'_>) -> bool,
    ) -> Result<ChangesResponse, HistoryError> {
        let since = query.since.max(self.horizon);
        let mut timeline = Timeline::new(query);
        let mut gaps = vec![(query.since, self.beginning())];
        for span in self
            .spans()
            .filter(|span| span.start.time <= query.until && since <= span.next.time)
        {
            let mut reached = span.start;
            if let Some(mut replay) = Replay::open(&self.directory, span.number, drop)? {
                while let Some(record) = replay.record()? {
                    reached = record.mark;
                    if (since..=query.until).contains(&reached.time) {
                        timeline.add(&record, &mut may_list);
                    }
                }
            }
            if reached.revision < span.next.revision {
                gaps.push((reached.time.max(since), span.next.time));
            }
        }
        let gaps = gaps.into_iter().map(|(from, to)| HistoryGap {
            from_millis: from.as_millis(),
            to_millis: to.min(query.until).as_millis(),
        });
        Ok(timeline.finish(gaps.filter(|gap| gap.from_millis < gap.to_millis).collect()))
    }

    fn beginning(&self) -> Time {
        let first = self.segments.iter().map(|(_, start)| start.time).min();
        first.unwrap_or(self.present.time).max(self.horizon)
    }

    fn spans(&self) -> impl DoubleEndedIterator<Item = Span> {
        self.segments
            .iter()
            .enumerate()
            .map(|(index, &(number, start))| Span {
                number,
                start,
                next: self
                    .segments
                    .get(index + 1)
                    .map_or(self.present, |(_, start)| *start),
            })
    }
}
