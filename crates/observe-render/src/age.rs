//! Formats times and ages, as kubectl does.

use skep_api::{Time, duration};

/// The age of a timestamp; `<unknown>` if it is not set.
pub(crate) fn age(now: Time, then: Option<Time>) -> String {
    then.map_or_else(|| "<unknown>".to_owned(), |then| duration::human(now.since(then)))
}

/// `Mon, 02 Jan 2006 15:04:05 +0000`, as in RFC 1123; empty if it is not set.
pub(crate) fn date(time: Option<Time>) -> String {
    time.and_then(|time| jiff::Timestamp::from_millisecond(time.as_millis()).ok())
        .map_or_default(|timestamp| timestamp.strftime("%a, %d %b %Y %H:%M:%S +0000").to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn durations_read_like_kubectl_writes_them() {
        let shown = |seconds| duration::human(Duration::from_secs(seconds));
        let minute = 60;
        let hour = 3600;
        let day = 86_400;
        assert_eq!(shown(0), "0s");
        assert_eq!(shown(119), "119s");
        assert_eq!(shown(2 * minute), "2m");
        assert_eq!(shown(3 * minute + 12), "3m12s");
        assert_eq!(shown(179 * minute), "179m");
        assert_eq!(shown(3 * hour), "3h");
        assert_eq!(shown(7 * hour + 59 * minute), "7h59m");
        assert_eq!(shown(47 * hour), "47h");
        assert_eq!(shown(2 * day), "2d");
        assert_eq!(shown(7 * day + hour), "7d1h");
        assert_eq!(shown(12 * day), "12d");
        assert_eq!(shown(3 * 365 * day + 4 * day), "3y4d");
        assert_eq!(shown(9 * 365 * day + 4 * day), "9y");
    }

    #[test]
    fn a_future_time_counts_as_now() {
        assert_eq!(age(Time::from_secs(10), Some(Time::from_secs(12))), "0s");
        assert_eq!(age(Time::from_secs(10), None), "<unknown>");
    }

    #[test]
    fn dates_are_written_in_utc() {
        assert_eq!(
            date(Some(Time::from_secs(1_769_860_805))),
            "Sat, 31 Jan 2026 12:00:05 +0000"
        );
        assert_eq!(date(None), "");
    }
}
