//! The fields of OTLP's messages that skep uses, by their numbers in version 1 of the protocol.
//!
//! Metrics and logs are nested in the same way: a request has resources, a resource has scopes, and a scope has items. So the
//! outer messages are shared, and hold their items encoded.

use prost::Message;

use crate::Attributes;

/// `AGGREGATION_TEMPORALITY_CUMULATIVE`.
pub(crate) const CUMULATIVE: i32 = 2;

/// `Export…ServiceRequest`.
#[derive(Message)]
pub(crate) struct Request {
    #[prost(message, repeated, tag = "1")]
    pub resources: Vec<ResourceItems>,
}

/// `ResourceMetrics` and `ResourceLogs`.
#[derive(Message)]
pub(crate) struct ResourceItems {
    #[prost(message, optional, tag = "1")]
    pub resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    pub scopes: Vec<ScopeItems>,
}

#[derive(Clone, Message)]
pub(crate) struct Resource {
    #[prost(message, repeated, tag = "1")]
    pub attributes: Vec<KeyValue>,
}

/// `ScopeMetrics` and `ScopeLogs`.
#[derive(Message)]
pub(crate) struct ScopeItems {
    #[prost(message, optional, tag = "1")]
    pub scope: Option<Scope>,
    /// Each a [`Metric`] or a [`LogRecord`].
    #[prost(bytes = "vec", repeated, tag = "2")]
    pub items: Vec<Vec<u8>>,
}

/// `InstrumentationScope`.
#[derive(Message)]
pub(crate) struct Scope {
    #[prost(string, tag = "1")]
    pub name: String,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct KeyValue {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(message, optional, tag = "2")]
    pub value: Option<AnyValue>,
}

/// One of the fields is set.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct AnyValue {
    #[prost(string, optional, tag = "1")]
    pub text: Option<String>,
    #[prost(int64, optional, tag = "3")]
    pub integer: Option<i64>,
}

#[derive(Message)]
pub(crate) struct LogRecord {
    #[prost(fixed64, tag = "1")]
    pub time_nanos: u64,
    #[prost(int32, tag = "2")]
    pub severity: i32,
    #[prost(string, tag = "3")]
    pub severity_text: String,
    #[prost(message, optional, tag = "5")]
    pub body: Option<AnyValue>,
    #[prost(message, repeated, tag = "6")]
    pub attributes: Vec<KeyValue>,
    #[prost(fixed64, tag = "11")]
    pub observed_time_nanos: u64,
}

/// One of `gauge`, `sum` and `histogram` is set.
#[derive(Message)]
pub(crate) struct Metric {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub description: String,
    #[prost(message, optional, tag = "5")]
    pub gauge: Option<Points>,
    #[prost(message, optional, tag = "7")]
    pub sum: Option<Points>,
    #[prost(message, optional, tag = "9")]
    pub histogram: Option<Points>,
}

/// `Gauge`, which has only the first field; `Histogram`, which lacks the last; and `Sum`.
#[derive(Message)]
pub(crate) struct Points {
    /// Each a [`NumberPoint`] or a [`HistogramPoint`].
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub points: Vec<Vec<u8>>,
    #[prost(int32, tag = "2")]
    pub temporality: i32,
    #[prost(bool, tag = "3")]
    pub is_monotonic: bool,
}

#[derive(Message)]
pub(crate) struct NumberPoint {
    #[prost(fixed64, tag = "3")]
    pub time_nanos: u64,
    #[prost(double, optional, tag = "4")]
    pub value: Option<f64>,
    #[prost(message, repeated, tag = "7")]
    pub attributes: Vec<KeyValue>,
}

#[derive(Message)]
pub(crate) struct HistogramPoint {
    #[prost(fixed64, tag = "3")]
    pub time_nanos: u64,
    #[prost(fixed64, tag = "4")]
    pub count: u64,
    #[prost(double, optional, tag = "5")]
    pub sum: Option<f64>,
    /// Of each bucket alone; one more than there are bounds.
    #[prost(fixed64, repeated, tag = "6")]
    pub bucket_counts: Vec<u64>,
    #[prost(double, repeated, tag = "7")]
    pub bounds: Vec<f64>,
    #[prost(message, repeated, tag = "9")]
    pub attributes: Vec<KeyValue>,
}

/// `Export…ServiceResponse`.
#[derive(Message)]
pub(crate) struct Response {
    #[prost(message, optional, tag = "1")]
    pub partial_success: Option<Rejection>,
}

/// `Export…PartialSuccess`. `google.rpc.Status` has its message in the same field.
#[derive(Message)]
pub(crate) struct Rejection {
    #[prost(int64, tag = "1")]
    pub count: i64,
    #[prost(string, tag = "2")]
    pub message: String,
}

impl Resource {
    /// The data's own attributes win over the common ones; empty values are left out.
    pub(crate) fn new(common: &Attributes, own: impl IntoIterator<Item = KeyValue>) -> Self {
        let mut attributes = Vec::from_iter(own.into_iter().filter(KeyValue::is_stated));
        for (key, value) in common {
            if attributes.iter().all(|own| own.key != *key) {
                attributes.push(KeyValue::text(key, value));
            }
        }
        Self { attributes }
    }
}

impl KeyValue {
    pub(crate) fn text(key: &str, value: &str) -> Self {
        Self {
            key: key.to_owned(),
            value: Some(AnyValue::of_text(value)),
        }
    }

    pub(crate) fn integer(key: &str, value: i64) -> Self {
        Self {
            key: key.to_owned(),
            value: Some(AnyValue {
                text: None,
                integer: Some(value),
            }),
        }
    }

    pub(crate) fn is_stated(&self) -> bool {
        self.value
            .as_ref()
            .is_some_and(|value| value.text.as_deref() != Some(""))
    }
}

impl AnyValue {
    pub(crate) fn of_text(text: &str) -> Self {
        Self {
            text: Some(text.to_owned()),
            integer: None,
        }
    }
}

/// 0, which stands for an unknown time, before 1970.
pub(crate) fn nanos(millis: i64) -> u64 {
    u64::try_from(millis).unwrap_or(0).saturating_mul(1_000_000)
}
