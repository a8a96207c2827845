//! The size that one metric proposes. All amounts are in thousandths of the metric's unit.

use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

use skep_api::{
    Condition, MetricSourceType, MetricValueStatus, Pod, PodPhase, Quantity, Time, autoscaling::Metric,
};

use super::{Readings, Series, Usage};

/// For so long after its start, a pod's CPU counts only if it was ready during the whole sample.
const CPU_INITIALIZATION: Duration = Duration::from_secs(300);

/// A pod that last turned unready this soon after its start has never been ready.
const INITIAL_READINESS_DELAY: Duration = Duration::from_secs(30);

/// Computes proposals for one workload.
pub(super) struct Calculator<'a> {
    pub(super) readings: &'a Readings<'a>,
    pub(super) pods: Vec<&'a Pod>,
    pub(super) current: i32,
    /// Ratios of reading to target that cause no scaling.
    pub(super) tolerated: RangeInclusive<f64>,
}

pub(super) struct Proposal {
    pub(super) replicas: i32,
    pub(super) reading: MetricValueStatus,
    /// Why the replicas are not simply proportional to the reading; a clause for people.
    pub(super) remark: String,
}

enum PodValue {
    Measured(f64),
    Unready,
    Missing,
}

#[derive(Clone, Copy, Default)]
struct Sum {
    pods: f64,
    usage: f64,
    requests: f64,
}

impl Calculator<'_> {
    /// The proposal of `spec.metrics[index]`.
    ///
    /// # Errors
    /// Why the metric has no value, for people.
    pub(super) fn propose(&self, index: usize, metric: &Metric<'_>) -> Result<Proposal, String> {
        match metric.r#type {
            MetricSourceType::Resource | MetricSourceType::ContainerResource => {
                if !matches!(metric.name, "cpu" | "memory") {
                    return Err("nodes measure only cpu and memory".to_owned());
                }
                self.per_pod(metric, |pod| self.usage(metric, pod))
            }
            MetricSourceType::Pods => {
                let mut values: BTreeMap<&str, f64> = BTreeMap::new();
                for series in self.series(index)? {
                    let pod = series.pod.as_deref().ok_or("a series lacks the label `pod`")?;
                    *values.entry(pod).or_default() += series.value * 1000.0;
                }
                self.per_pod(metric, |pod| {
                    values
                        .get(pod.metadata.name.as_str())
                        .map_or(PodValue::Missing, |value| PodValue::Measured(value.round()))
                })
            }
            MetricSourceType::Object | MetricSourceType::External => {
                let total: f64 = self.series(index)?.iter().map(|series| series.value).sum();
                Ok(self.total(metric, (total * 1000.0).round()))
            }
        }
    }

    fn series(&self, index: usize) -> Result<&[Series], String> {
        match self.readings.custom.get(index) {
            Some(Ok(series)) if !series.is_empty() => Ok(series),
            Some(Err(why)) => Err(why.clone()),
            _ => Err("the answer holds no data".to_owned()),
        }
    }

    fn usage(&self, metric: &Metric<'_>, pod: &Pod) -> PodValue {
        match (self.readings.usage)(pod, metric.container) {
            None => PodValue::Missing,
            Some(usage) if metric.name != "cpu" => PodValue::Measured(usage.memory_bytes as f64 * 1000.0),
            Some(usage) if is_warming_up(pod, &usage, self.readings.now) => PodValue::Unready,
            Some(usage) => PodValue::Measured(usage.cpu_millis as f64),
        }
    }

    fn per_pod(&self, metric: &Metric<'_>, value: impl Fn(&Pod) -> PodValue) -> Result<Proposal, String> {
        let [mut measured, mut unready, mut missing] = [Sum::default(); 3];
        for pod in &self.pods {
            let one = Sum {
                pods: 1.0,
                usage: 0.0,
                requests: request(metric, pod)?,
            };
            match (pod.status.phase, value(pod)) {
                (PodPhase::Pending, _) | (_, PodValue::Unready) => unready.add(one, 0.0),
                (_, PodValue::Missing) => missing.add(one, 0.0),
                (_, PodValue::Measured(usage)) => measured.add(one, usage),
            }
        }
        if measured.pods == 0.0 {
            return Err("no ready pod has a sample".to_owned());
        }
        if metric.target.average_utilization.is_some() && measured.requests == 0.0 {
            return Err(format!(
                "the pods request 0 {}, of which there is no percentage",
                metric.name
            ));
        }
        let (replicas, remark) = self.cautiously(metric, measured, unready, missing);
        Ok(Proposal {
            replicas,
            remark,
            reading: measured.reading(metric),
        })
    }

    /// Pods without a usable sample count against the change: as idle on the way up, as busy on the way down.
    fn cautiously(&self, metric: &Metric<'_>, measured: Sum, unready: Sum, missing: Sum) -> (i32, String) {
        let ratio = measured.ratio(metric);
        let mut assumed = measured;
        if ratio > 1.0 {
            assumed.add(unready, 0.0);
            assumed.add(missing, 0.0);
        } else if ratio < 1.0 {
            assumed.add(missing, missing.busy(metric));
        }
        let corrected = assumed.ratio(metric);
        let (replicas, remark) = self.sized(corrected, corrected * assumed.pods);
        if assumed.pods == measured.pods {
            return (replicas, remark);
        }
        let has_flipped = (ratio > 1.0) != (corrected > 1.0);
        let how = if ratio > 1.0 { "idle" } else { "busy" };
        let remark = format!(
            ", counting {} without a usable sample as {how}",
            assumed.pods - measured.pods
        );
        (if has_flipped { self.current } else { replicas }, remark)
    }

    fn total(&self, metric: &Metric<'_>, total: f64) -> Proposal {
        let ratio = total / target(metric);
        let current = f64::from(self.current);
        let is_average = metric.target.average_value.is_some();
        let (replicas, remark) = if self.current == 0 {
            (ratio.ceil() as i32, String::new())
        } else if is_average {
            self.sized(ratio / current, ratio)
        } else {
            self.sized(
                ratio,
                ratio * self.pods.iter().filter(|pod| pod.is_ready()).count() as f64,
            )
        };
        let reading = MetricValueStatus {
            value: (!is_average).then(|| Quantity::from_millis(total as i64)),
            average_value: is_average
                .then(|| Quantity::from_millis((total / current.max(1.0)).ceil() as i64)),
            average_utilization: None,
        };
        Proposal {
            replicas,
            reading,
            remark,
        }
    }

    /// Never moves against the ratio: during a rollout there are more or fewer pods than replicas.
    fn sized(&self, ratio: f64, replicas: f64) -> (i32, String) {
        let replicas = replicas.ceil() as i32;
        if self.tolerated.contains(&ratio) {
            (self.current, ", being within the tolerance".to_owned())
        } else if ratio > 1.0 {
            (replicas.max(self.current), String::new())
        } else {
            (replicas.min(self.current), String::new())
        }
    }
}

impl Sum {
    fn add(&mut self, pods: Self, usage: f64) {
        self.pods += pods.pods;
        self.requests += pods.requests;
        self.usage += usage;
    }

    fn percent(self) -> f64 {
        (self.usage * 100.0 / self.requests).floor()
    }

    fn average(self) -> f64 {
        (self.usage / self.pods).floor()
    }

    fn ratio(self, metric: &Metric<'_>) -> f64 {
        match metric.target.average_utilization {
            Some(percent) => self.percent() / f64::from(percent),
            None => self.average() / target(metric),
        }
    }

    /// The usage that is assumed of pods without a sample on the way down.
    fn busy(self, metric: &Metric<'_>) -> f64 {
        match metric.target.average_utilization {
            Some(percent) => self.requests * f64::from(percent.max(100)) / 100.0,
            None => self.pods * target(metric),
        }
    }

    fn reading(self, metric: &Metric<'_>) -> MetricValueStatus {
        let millis = self.average() as i64;
        let is_bytes = metric.custom.is_none() && metric.name == "memory";
        MetricValueStatus {
            value: None,
            average_value: Some(if is_bytes {
                Quantity::from_bytes(millis / 1000 / 1024 * 1024)
            } else {
                Quantity::from_millis(millis)
            }),
            average_utilization: metric.target.average_utilization.map(|_| self.percent() as i32),
        }
    }
}

fn target(metric: &Metric<'_>) -> f64 {
    metric
        .target
        .average_value
        .or(metric.target.value)
        .unwrap_or_default()
        .millis() as f64
}

/// The request that a percentage refers to; 0 for other targets.
fn request(metric: &Metric<'_>, pod: &Pod) -> Result<f64, String> {
    let resource = metric.name;
    let name = &pod.metadata.name;
    if let Some(container) = metric
        .container
        .filter(|container| pod.spec.container(container).is_none())
    {
        return Err(format!("pod {name} has no container {container}"));
    }
    if metric.target.average_utilization.is_none() {
        return Ok(0.0);
    }
    if let Some(request) = pod
        .spec
        .resources
        .requests
        .get(resource)
        .filter(|_| metric.container.is_none())
    {
        return Ok(request.millis() as f64);
    }
    let containers = pod
        .spec
        .lasting_containers()
        .filter(|one| metric.container.is_none_or(|name| one.name == name));
    containers
        .map(|container| match container.request(resource) {
            Some(request) => Ok(request.millis() as f64),
            None => Err(format!(
                "missing request for {resource} in container {} of pod {name}: set \
                resources.requests.{resource}, or use an AverageValue target",
                container.name
            )),
        })
        .sum()
}

fn is_warming_up(pod: &Pod, usage: &Usage, now: Time) -> bool {
    let Some((ready, started)) = Condition::find(&pod.status.conditions, "Ready").zip(pod.status.start_time)
    else {
        return true;
    };
    let changed = ready.last_transition_time.unwrap_or(started);
    if now < started.plus(CPU_INITIALIZATION) {
        !pod.is_ready() || usage.time < changed.plus(usage.window)
    } else {
        !pod.is_ready() && changed < started.plus(INITIAL_READINESS_DELAY)
    }
}
