//! The horizontal pod autoscaler as a function: tables of cases from the rules in Kubernetes' documentation.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod limits;
mod manifests;
mod metrics;

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::{
    Condition, Deployment, HorizontalPodAutoscaler, Object, ObjectKey, Pod, Time,
    admit::{self, Validation},
};
use skep_controllers::autoscaler::{History, Readings, Series, Usage, evaluate};
use skep_state::{Change, Entry, Format, State, Verb};
use skep_test_kit::{at, deployment, namespace};

/// The deployment `web` and its autoscaler. A pod uses as many millicores and MiB as its annotation `uses` states.
struct Bench {
    state: State,
    history: History,
    now: Time,
    custom: Vec<Result<Vec<Series>, String>>,
}

fn autoscaler(spec: &Value, annotations: &Value) -> Result<Object, String> {
    let mut whole = json!({ "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" }, "maxReplicas": 100 });
    whole
        .as_object_mut()
        .unwrap()
        .extend(spec.as_object().unwrap().clone());
    let document = json!({
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler", "metadata": { "name": "web", "annotations": annotations }, "spec": whole,
    });
    let decoded = admit::decode(document, Validation::Strict);
    let mut object = decoded
        .map_err(|causes| {
            causes
                .iter()
                .map(|cause| cause.to_string() + "\n")
                .collect::<String>()
        })?
        .object;
    object.meta_mut().uid = "autoscaler".to_owned();
    Ok(object)
}

fn utilization(resource: &str, percent: i32) -> Value {
    json!({ "type": "Resource", "resource": { "name": resource, "target": { "type": "Utilization", "averageUtilization": percent } } })
}

/// One pod for each job.
fn queue() -> Value {
    json!({ "type": "External", "external": { "metric": { "name": "jobs" }, "target": { "type": "AverageValue", "averageValue": "1" } } })
}

fn answer(value: f64) -> Result<Vec<Series>, String> {
    Ok(vec![Series { pod: None, value }])
}

impl Bench {
    fn new(replicas: i32, spec: &Value) -> Self {
        Self::of(replicas, autoscaler(spec, &json!({})).unwrap())
    }

    fn of(replicas: i32, autoscaler: Object) -> Self {
        let mut bench = Self {
            state: State::default(),
            history: History::default(),
            now: at(1000),
            custom: Vec::new(),
        };
        bench.write(Change::new(Verb::Raise(Format::newest("test"))));
        for object in [
            namespace("default").object(),
            deployment("web", replicas).object(),
            autoscaler,
        ] {
            bench.write(Change::create(object));
        }
        bench
    }

    fn write(&mut self, change: Change) {
        for outcome in self.state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: self.now,
            changes: vec![change],
        }) {
            outcome.unwrap();
        }
    }

    /// Evaluates, lets 15 s pass, and returns the replicas.
    fn step(&mut self) -> i32 {
        let now = self.now;
        let usage = |pod: &Pod, _: Option<&str>| {
            let uses: u64 = pod.metadata.annotations["uses"].parse().ok()?;
            Some(Usage {
                time: now,
                window: Duration::from_secs(10),
                cpu_millis: uses,
                memory_bytes: uses << 20,
            })
        };
        let readings = Readings {
            now,
            at: now.since(Time::default()),
            usage: &usage,
            custom: &self.custom,
        };
        if let (Some(change), _) =
            evaluate(&self.state, &self.autoscaler(), &readings, &mut self.history).into_parts()
        {
            self.write(change);
        }
        self.now = now.plus(Duration::from_secs(15));
        self.state
            .get::<Deployment>(&ObjectKey::new("default", "web"))
            .unwrap()
            .spec
            .replicas
    }

    /// The replicas after each of these lengths of the queue.
    fn follow(&mut self, lengths: &[i32]) -> Vec<i32> {
        lengths
            .iter()
            .map(|length| {
                self.custom = vec![answer(f64::from(*length))];
                self.step()
            })
            .collect()
    }

    fn autoscaler(&self) -> HorizontalPodAutoscaler {
        self.state
            .get(&ObjectKey::new("default", "web"))
            .cloned()
            .unwrap()
    }

    fn why(&self) -> String {
        self.autoscaler().status.explanation.join("\n")
    }

    fn reason(&self, condition: &str) -> String {
        Condition::find(&self.autoscaler().status.conditions, condition)
            .unwrap()
            .reason
            .clone()
    }
}
