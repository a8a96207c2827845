//! The five fields of a schedule, and the next time on a clock that matches them.

use jiff::civil::{Date, DateTime};

const ALL_HOURS: u64 = (1 << 24) - 1;

const MINUTES_PER_HOUR: u32 = 60;

/// How many years ahead a run is searched for: 29 February may be eight years away.
const YEARS_MAX: i16 = 9;

/// The values that each field allows, one bit each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fields {
    pub(super) minutes: u64,
    pub(super) hours: u64,
    pub(super) days: u64,
    pub(super) months: u64,
    /// From Sunday.
    pub(super) weekdays: u64,
    /// True if a day must match `days` and `weekdays`, as one of them allows all; false if one of the two suffices.
    pub(super) both_days: bool,
}

fn has(bits: u64, value: u32) -> bool {
    (bits >> value) & 1 == 1
}

/// The lowest value from `min`.
fn first_from(bits: u64, min: u32) -> Option<u32> {
    let left = bits.checked_shr(min).unwrap_or(0);
    (left != 0).then(|| min + left.trailing_zeros())
}

fn unsigned(number: i8) -> u32 {
    u32::from(number.unsigned_abs())
}

impl Fields {
    /// True if the schedule runs in every hour of its days.
    pub(super) fn is_hourly(&self) -> bool {
        self.hours == ALL_HOURS
    }

    /// False if no day matches, as with 30 February.
    pub(super) fn matches_any_day(&self) -> bool {
        let first_day = self.days.trailing_zeros();
        let has_day = |month: u32| {
            let length = match month {
                2 => 29,
                4 | 6 | 9 | 11 => 30,
                _ => 31,
            };
            first_day <= length
        };
        !self.both_days || (1..=12).any(|month| has(self.months, month) && has_day(month))
    }

    /// The first matching minute at or after `from`, which is a whole minute.
    pub(super) fn first_from(&self, from: DateTime) -> Option<DateTime> {
        let mut date = from.date();
        let mut minute = unsigned(from.hour()) * MINUTES_PER_HOUR + unsigned(from.minute());
        while date.year() <= from.year().saturating_add(YEARS_MAX) {
            if !has(self.months, unsigned(date.month())) {
                date = date.last_of_month().tomorrow().ok()?;
            } else if let Some(found) = self.first_minute_from(minute).filter(|_| self.has_day(date)) {
                let hour = found / MINUTES_PER_HOUR;
                let minute = found % MINUTES_PER_HOUR;
                return Some(date.at(i8::try_from(hour).ok()?, i8::try_from(minute).ok()?, 0, 0));
            } else {
                date = date.tomorrow().ok()?;
            }
            minute = 0;
        }
        None
    }

    fn has_day(&self, date: Date) -> bool {
        let day = has(self.days, unsigned(date.day()));
        let weekday = has(self.weekdays, unsigned(date.weekday().to_sunday_zero_offset()));
        if self.both_days {
            day && weekday
        } else {
            day || weekday
        }
    }

    /// The first matching minute of a day, counted from midnight.
    fn first_minute_from(&self, minute: u32) -> Option<u32> {
        let hour = minute / MINUTES_PER_HOUR;
        let in_this_hour =
            first_from(self.minutes, minute % MINUTES_PER_HOUR).filter(|_| has(self.hours, hour));
        if let Some(minute) = in_this_hour {
            return Some(hour * MINUTES_PER_HOUR + minute);
        }
        let hour = first_from(self.hours, hour + 1)?;
        Some(hour * MINUTES_PER_HOUR + self.minutes.trailing_zeros())
    }
}
