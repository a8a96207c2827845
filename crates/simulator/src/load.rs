//! Load over time, imagined or recorded, which autoscalers see as their metrics.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use skep_api::{Quantity, Time, duration};

use crate::{Span, scalars::Named};

/// A time since the beginning, and the load from then on; `None` while the metric does not answer.
type Point = (Span, Option<Quantity>);

/// One metric of a workload, summed over its pods. The ready pods share it evenly.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Load {
    /// The workload.
    pub of: Named,
    /// `cpu`, `memory`, or the name of a custom metric.
    pub metric: String,
    /// Pairs of time and load, in order.
    #[serde(default)]
    pub values: Vec<Point>,
    /// Or else a recording, which the caller passes to [`Load::read_recording`].
    pub file: Option<String>,
    /// The usage of each pod besides its share.
    #[serde(default)]
    pub per_pod: Quantity,
    /// True interpolates between the values; otherwise each holds until the next.
    #[serde(default)]
    pub ramp: bool,
    /// The period after which the values begin again.
    pub repeat: Option<Span>,
}

impl Load {
    /// Takes the values from CSV (`time,value`) or from the answer to a Prometheus range query. The first is at time 0.
    ///
    /// # Errors
    /// The first line that cannot be read.
    pub fn read_recording(&mut self, text: &str) -> Result<(), String> {
        let text = text.trim_start_matches('\u{feff}');
        let points = if text.trim_start().starts_with('{') {
            range_query(text)?
        } else {
            csv(text)?
        };
        check_points(&points)?;
        let first = points.first().ok_or("holds no values")?.0.0;
        self.values = points
            .into_iter()
            .map(|(at, value)| (Span(at.0 - first), value))
            .collect();
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        if self.values.is_empty() == self.file.is_none() {
            return Err("write either values, such as [[0s, 1], [10m, 6]], or file".to_owned());
        }
        if self.repeat.is_some_and(|period| period.0.as_secs() == 0) {
            return Err("repeat must be at least 1s".to_owned());
        }
        check_points(&self.values)
    }

    /// The total, in the metric's unit.
    pub(crate) fn at(&self, now: Duration) -> Option<f64> {
        let now = self.repeat.map_or(now, |period| {
            Duration::from_secs(now.as_secs() % period.0.as_secs().max(1))
        });
        let (past, future) = self
            .values
            .split_at(self.values.partition_point(|(at, _)| at.0 <= now));
        let (since, value) = *past.last()?;
        let value = units(value?);
        Some(match future.first() {
            Some((until, Some(next))) if self.ramp => {
                value + (units(*next) - value) * (now - since.0).div_duration_f64(until.0 - since.0)
            }
            _ => value,
        })
    }

    /// The usage of one of this many ready pods.
    pub(crate) fn share(&self, now: Duration, ready: usize) -> Option<f64> {
        Some(units(self.per_pod) + self.at(now)? / ready.max(1) as f64)
    }
}

pub(crate) fn units(amount: Quantity) -> f64 {
    amount.ratio(&Quantity::from_units(1))
}

fn check_points(points: &[Point]) -> Result<(), String> {
    if let Some(index) = points.windows(2).position(|pair| pair[0].0 >= pair[1].0) {
        return Err(format!("value {} is not later than the one before it", index + 2));
    }
    match points
        .iter()
        .filter_map(|(_, value)| *value)
        .find(Quantity::is_negative)
    {
        Some(value) => Err(format!("{value} is below 0")),
        None => Ok(()),
    }
}

fn csv(text: &str) -> Result<Vec<Point>, String> {
    let is_header = |index: usize, line: &str| {
        index == 0 && line.trim_start_matches('"').starts_with(char::is_alphabetic)
    };
    let lines = text
        .lines()
        .enumerate()
        .filter(|(index, line)| !line.trim().is_empty() && !is_header(*index, line));
    lines
        .map(|(index, line)| {
            let read = line.split_once(',').and_then(|(time, value)| point(time, value));
            read.ok_or_else(|| {
                format!(
                    "line {}: should be a time and a value, such as `90s,1.5` or `2026-03-02T08:00:00Z,250m`",
                    index + 1
                )
            })
        })
        .collect()
}

fn range_query(text: &str) -> Result<Vec<Point>, String> {
    let answer: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let result = &answer["data"]["result"];
    let pairs = result[0]["values"].as_array().filter(|_| result[1].is_null());
    let points = pairs.and_then(|pairs| {
        pairs
            .iter()
            .map(|pair| point(&pair[0].to_string(), pair[1].as_str()?))
            .collect()
    });
    points.ok_or_else(|| {
        "should be the answer to a range query with one series: wrap the query in sum()".to_owned()
    })
}

fn point(time: &str, value: &str) -> Option<Point> {
    let [time, value] = [time, value].map(|cell| cell.trim().trim_matches('"'));
    let seconds = time
        .parse()
        .ok()
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let date = || {
        time.parse::<Time>()
            .or_else(|_| format!("{time}Z").parse())
            .ok()
            .map(|date| date.since(Time::default()))
    };
    let at = seconds.or_else(|| duration::parse(time).ok()).or_else(date)?;
    let value = match value.parse::<f64>() {
        _ if value.is_empty() => None,
        Ok(number) => number
            .is_finite()
            .then(|| Quantity::from_millis((number * 1000.0).round() as i64)),
        Err(_) => Some(value.parse().ok()?),
    };
    Some((Span(at), value))
}
