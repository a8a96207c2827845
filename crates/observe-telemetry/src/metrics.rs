//! Converts the text of a server's `/metrics` as it is written, so that both ways out have the same families and values.

use std::io;

use prost::Message;
use skep_api::{Time, names};

use crate::{
    Attributes, Batch,
    batch::Packer,
    otlp::{CUMULATIVE, HistogramPoint, KeyValue, Metric, NumberPoint, Points, Resource, nanos},
};

/// A larger family is sent as several metrics of one name.
const METRIC_BYTES_MAX: usize = 128 << 10;

/// A sink for Prometheus' text format as skep writes it: `HELP`, `TYPE` and the samples of each family, and a histogram's buckets
/// before its sum and its count.
pub struct Converter {
    resource: Resource,
    selection: Vec<String>,
    now: Time,
    /// The start of a line.
    rest: Vec<u8>,
    /// `None` while the family is not selected.
    family: Option<Family>,
    packer: Packer,
}

#[derive(Default)]
struct Family {
    name: String,
    help: String,
    r#type: String,
    points: Vec<Vec<u8>>,
    bytes: usize,
    /// The point that the last samples belong to.
    histogram: HistogramPoint,
}

struct Sample<'a> {
    name: &'a str,
    labels: Vec<KeyValue>,
    value: f64,
    time_millis: Option<i64>,
}

impl Converter {
    /// `instance` distinguishes this scrape from others of the cluster. `selection` has patterns of names; all families where it is empty.
    pub fn new(common: &Attributes, instance: &str, selection: &[String], now: Time) -> Self {
        Self {
            resource: Resource::new(common, [KeyValue::text("service.instance.id", instance)]),
            selection: selection.to_vec(),
            now,
            rest: Vec::new(),
            family: None,
            packer: Packer::new("skep.metrics"),
        }
    }

    /// The requests for all complete lines.
    pub fn finish(mut self) -> Vec<Batch> {
        self.flush_points();
        self.packer.finish()
    }

    fn line(&mut self, line: &str) {
        if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
            self.flush_points();
            self.family = names::is_selected(&self.selection, name).then(|| Family {
                name: name.to_owned(),
                help: help.to_owned(),
                ..Family::default()
            });
            return;
        }
        let Some(family) = &mut self.family else { return };
        if line.starts_with("# TYPE ") {
            line.rsplit(' ')
                .next()
                .unwrap_or_default()
                .clone_into(&mut family.r#type);
        } else if let Some(sample) = Sample::parse(line) {
            family.add(sample, self.now);
        }
        if family.bytes > METRIC_BYTES_MAX {
            self.flush_points();
        }
    }

    fn flush_points(&mut self) {
        if let Some(family) = self.family.as_mut().filter(|family| !family.points.is_empty()) {
            self.packer.add(&self.resource, &family.take());
        }
    }
}

impl io::Write for Converter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut text = std::mem::take(&mut self.rest);
        text.extend_from_slice(bytes);
        let end = text
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |at| at + 1);
        self.rest = text.split_off(end);
        String::from_utf8_lossy(&text)
            .split_terminator('\n')
            .for_each(|line| self.line(line));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Family {
    fn add(&mut self, sample: Sample<'_>, now: Time) {
        let time_nanos = nanos(sample.time_millis.unwrap_or(now.as_millis()));
        let value = Some(sample.value);
        let attributes = sample.labels;
        let histogram = &mut self.histogram;
        let point = match sample.name.strip_prefix(&self.name) {
            Some("") => NumberPoint {
                time_nanos,
                value,
                attributes,
            }
            .encode_to_vec(),
            Some("_bucket") => {
                let bound = attributes.iter().find(|label| label.key == "le");
                let bound = bound.and_then(|label| label.value.as_ref()?.text.as_ref()?.parse::<f64>().ok());
                histogram.bounds.extend(bound.filter(|bound| bound.is_finite()));
                // Prometheus' buckets include the lower ones.
                let below = std::mem::replace(&mut histogram.count, sample.value as u64);
                return histogram
                    .bucket_counts
                    .push(histogram.count.saturating_sub(below));
            }
            Some("_sum") => return histogram.sum = value,
            Some("_count") => HistogramPoint {
                time_nanos,
                attributes,
                ..std::mem::take(histogram)
            }
            .encode_to_vec(),
            _ => return,
        };
        self.bytes += point.len();
        self.points.push(point);
    }

    fn take(&mut self) -> Metric {
        self.bytes = 0;
        let mut metric = Metric {
            name: self.name.clone(),
            description: self.help.clone(),
            ..Metric::default()
        };
        let (data, temporality, is_monotonic) = match &*self.r#type {
            "counter" => (&mut metric.sum, CUMULATIVE, true),
            "histogram" => (&mut metric.histogram, CUMULATIVE, false),
            _ => (&mut metric.gauge, 0, false),
        };
        *data = Some(Points {
            points: std::mem::take(&mut self.points),
            temporality,
            is_monotonic,
        });
        metric
    }
}

impl<'a> Sample<'a> {
    /// `NAME[{LABEL="VALUE",…}] VALUE [MILLISECONDS]`.
    fn parse(line: &'a str) -> Option<Self> {
        let (name, mut rest) = line.split_at(line.find(['{', ' '])?);
        let mut labels = Vec::new();
        while let Some(label) = rest.strip_prefix(['{', ',']) {
            let (key, quoted) = label.split_once("=\"")?;
            let mut characters = quoted.chars();
            let mut value = String::new();
            loop {
                value.push(match characters.next()? {
                    '"' => break,
                    '\\' => characters
                        .next()
                        .map(|escaped| if escaped == 'n' { '\n' } else { escaped })?,
                    plain => plain,
                });
            }
            labels.push(KeyValue::text(key, &value));
            rest = characters.as_str();
        }
        let mut words = rest.trim_start_matches('}').split_whitespace();
        let value = words.next()?.parse().ok()?;
        Some(Self {
            name,
            labels,
            value,
            time_millis: words.next().and_then(|word| word.parse().ok()),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::{batch::BYTES_MAX, otlp::Request};

    /// Written in pieces that end within lines and characters.
    fn converted(text: &str, selection: &[String]) -> (Vec<Metric>, Vec<usize>) {
        let mut converter = Converter::new(&Attributes::new(), "one", selection, Time::from_secs(7));
        text.as_bytes()
            .chunks(7)
            .for_each(|chunk| converter.write_all(chunk).unwrap());
        let bodies = Vec::from_iter(converter.finish().iter().map(|batch| batch.decompress().unwrap()));
        let resources = bodies
            .iter()
            .flat_map(|body| Request::decode(&body[..]).unwrap().resources);
        let items = resources
            .flat_map(|resource| resource.scopes)
            .flat_map(|scope| scope.items);
        (
            items.map(|item| Metric::decode(&item[..]).unwrap()).collect(),
            bodies.iter().map(Vec::len).collect(),
        )
    }

    #[test]
    fn labels_keep_their_text_and_a_value_of_zero_is_sent() {
        let text = "# HELP a_total A.\n# TYPE a_total counter\na_total{x=\"\\\"ä}, \\\\\\n\",y=\"2\"} 0 1500\n# HELP b B.\n# TYPE b gauge\nb 1\n";
        let (metrics, _) = converted(text, &["a_*".to_owned()]);
        let [Metric { sum: Some(sum), .. }] = &metrics[..] else {
            panic!("{metrics:?}")
        };
        let point = NumberPoint::decode(&sum.points[0][..]).unwrap();
        assert_eq!(
            point.attributes,
            [KeyValue::text("x", "\"ä}, \\\n"), KeyValue::text("y", "2")]
        );
        assert_eq!((point.value, point.time_nanos), (Some(0.0), 1_500_000_000));
    }

    #[test]
    fn buckets_are_counted_alone() {
        let text = "# HELP h H.\n# TYPE h histogram\nh_bucket{v=\"a\",le=\"0.5\"} 2\nh_bucket{v=\"a\",le=\"1\"} 2\nh_bucket{v=\"a\",le=\"+Inf\"} 5\n\
                    h_sum{v=\"a\"} 9.5\nh_count{v=\"a\"} 5\n";
        let (metrics, _) = converted(text, &[]);
        let point = HistogramPoint::decode(&metrics[0].histogram.as_ref().unwrap().points[0][..]).unwrap();
        assert_eq!(
            (point.bounds, point.bucket_counts),
            (vec![0.5, 1.0], vec![2, 0, 3])
        );
        assert_eq!(
            (point.count, point.sum, point.attributes),
            (5, Some(9.5), vec![KeyValue::text("v", "a")])
        );
    }

    #[test]
    fn a_large_family_is_split_and_loses_no_point() {
        let samples = (0..20_000).map(|pod| format!("g{{pod=\"{pod:080}\"}} 1\n"));
        let (metrics, sizes) = converted(
            &format!("# HELP g G.\n# TYPE g gauge\n{}", String::from_iter(samples)),
            &[],
        );
        let points: usize = metrics
            .iter()
            .map(|metric| metric.gauge.as_ref().unwrap().points.len())
            .sum();
        assert_eq!(points, 20_000);
        assert!(
            sizes.len() > 2 && sizes.iter().all(|size| *size <= BYTES_MAX),
            "{sizes:?}"
        );
    }
}
