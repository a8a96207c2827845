//! Converts local times of a time zone to instants, also where clocks are changed.

use jiff::{
    SignedDuration, Timestamp,
    civil::DateTime,
    tz::{AmbiguousOffset, TimeZone},
};

use super::fields::Fields;

const MINUTE: SignedDuration = SignedDuration::from_mins(1);

/// The first run after `after`.
pub(super) fn next(fields: &Fields, zone: &TimeZone, after: Timestamp) -> Option<Timestamp> {
    if fields.is_hourly() {
        next_hourly(fields, zone, after)
    } else {
        next_by_clock(fields, zone, after)
    }
}

/// Each time on the clock counts once: at its first occurrence, or at the end of the gap that it falls into.
fn next_by_clock(fields: &Fields, zone: &TimeZone, after: Timestamp) -> Option<Timestamp> {
    let mut from = whole_minute(zone.to_datetime(after))?;
    loop {
        let time = fields.first_from(from)?;
        let run = moment(zone, time)?;
        if run > after {
            return Some(run);
        }
        from = time.checked_add(MINUTE).ok()?;
    }
}

/// Each minute that passes counts, whatever was done to the clocks.
fn next_hourly(fields: &Fields, zone: &TimeZone, after: Timestamp) -> Option<Timestamp> {
    let mut from = after;
    loop {
        let offset = zone.to_offset(from);
        let mut time = fields.first_from(whole_minute(offset.to_datetime(from))?)?;
        if offset.to_timestamp(time).ok()? <= after {
            time = fields.first_from(time.checked_add(MINUTE).ok()?)?;
        }
        let run = offset.to_timestamp(time).ok()?;
        match zone.following(from).next() {
            Some(change) if change.timestamp() <= run => from = change.timestamp(),
            _ => return Some(run),
        }
    }
}

/// Removes seconds.
fn whole_minute(time: DateTime) -> Option<DateTime> {
    time.with().second(0).subsec_nanosecond(0).build().ok()
}

fn moment(zone: &TimeZone, time: DateTime) -> Option<Timestamp> {
    match zone.to_ambiguous_timestamp(time).offset() {
        AmbiguousOffset::Unambiguous { offset } => offset.to_timestamp(time).ok(),
        AmbiguousOffset::Fold { before, .. } => before.to_timestamp(time).ok(),
        AmbiguousOffset::Gap { before, .. } => {
            // With the offset of before the gap, the time lies after it.
            let later = before.to_timestamp(time).ok()?;
            let change = zone.preceding(later.checked_add(MINUTE).ok()?).next()?;
            Some(change.timestamp())
        }
    }
}
