//! The layer `workloads`: the cluster and its failures, while an operator rolls out good and broken versions of a deployment, a
//! stateful set and a daemon set, and jobs and a cron job run.

use std::{convert::Infallible, path::Path, time::Duration};

use serde_json::{Value, json};
use skep_api::{
    DaemonSet, Deployment, Job, Kind, Object, Pod, Resource, StatefulSet,
    rollout::{self, RolloutPhase},
};
use tokio::{
    sync::watch::Receiver,
    time::{Instant, sleep, timeout},
};

use super::{
    Chaos, Cluster, Copies, USER_TIMEOUT, User,
    engine::{BROKEN, WORK},
    history,
    invariants::{availability::Availability, completions, forbid},
};
use crate::{random, trace::note};

/// Duration of the phase with failures: half that of the layer `cluster`, as each second has more to simulate.
const FAULT_PHASE: Duration = Duration::from_secs(120);

const REPLICAS: usize = 3;

/// Kind, name, and how many pods a rollout has to leave available. A daemon set's size changes with the nodes.
const ROLLED: [(Kind, &str, usize); 3] = [
    (Kind::Deployment, "shop", REPLICAS),
    (Kind::StatefulSet, "store", REPLICAS - 1),
    (Kind::DaemonSet, "probe", 0),
];

const JOB: &str = "batch";
const CRON_JOB: &str = "report";

/// Longer than a job's longest back-off.
const SETTLES_WITHIN: Duration = Duration::from_secs(600);

struct Operator {
    user: User,
    sockets: Receiver<Vec<String>>,
    versions: u32,
}

/// Runs a seed; returns its statistics.
pub(crate) async fn run(root: &Path) -> String {
    skep_pki::install_crypto();
    let mut cluster = Cluster::start(root, Copies::default()).await;
    cluster.converge("at the start").await;
    let sockets = cluster.published.subscribe();
    let user = |name| User::new(name, cluster.wires.begin(name));
    let watcher = user("watcher");
    let mut operator = Operator {
        user: user("operator"),
        sockets: sockets.clone(),
        versions: 0,
    };
    let mut availability = Availability::new(ROLLED.map(|(_, name, least)| (name, least)));
    let mut chaos = Chaos::default();
    let mut jobs = 0;
    let pods_seen = history::follow::<Pod>(&watcher, &sockets, |pods, pod, is_removed| {
        let meta = &pod.metadata;
        let is_ready = pod.is_ready();
        let is_deleting = meta.is_deleting();
        note!(
            "pod {} at {}: ready {is_ready}, deleting {is_deleting}",
            meta.name,
            meta.revision()
        );
        availability.observe(pods, pod, is_removed);
        completions::check_pod(pods, pod);
    });
    let jobs_seen = history::follow::<Job>(&watcher, &sockets, |known, job, _| {
        jobs += u32::from(!known.contains_key(&job.metadata.uid));
        completions::check_job(known, job);
        forbid::observe(known, job);
    });
    tokio::select! {
        biased;
        never = pods_seen => match never {},
        never = jobs_seen => match never {},
        () = operator.run_with_faults(&mut cluster, &mut chaos) => {}
    }
    assert!(availability.replaced() > 0 && jobs > 0, "the watches saw nothing");
    operator.delete_all().await;
    cluster.converge("in the end").await;
    format!(
        "{} versions, {} ready pods replaced, {jobs} jobs; {}",
        operator.versions,
        availability.replaced(),
        chaos.summary()
    )
}

impl Operator {
    fn sockets(&self) -> Vec<String> {
        self.sockets.borrow().clone()
    }

    async fn run_with_faults(&mut self, cluster: &mut Cluster, chaos: &mut Chaos) {
        self.roll_all("before the failures").await;
        for manifest in [job(), cron_job()] {
            self.user.apply(&self.sockets(), manifest).await;
        }
        tokio::select! {
            biased;
            () = chaos.inject_faults(cluster, FAULT_PHASE) => {}
            never = self.keep_rolling() => match never {},
        }
        chaos.heal_all(cluster).await;
        cluster.observe().await;
        self.roll_all("after the failures").await;
    }

    async fn keep_rolling(&mut self) -> Infallible {
        loop {
            let (kind, name, _) = random::choose(&ROLLED).unwrap();
            self.versions += 1;
            let image = format!(
                "{}{}",
                if random::permille(300) { BROKEN } else { "web:v" },
                self.versions
            );
            let sockets = self.sockets();
            // Whether a server has taken this version does not matter: the next one follows.
            timeout(
                USER_TIMEOUT,
                self.user.apply(&sockets, workload(kind, name, &image)),
            )
            .await
            .ok();
            sleep(Duration::from_secs(random::range(2..30))).await;
        }
    }

    /// Rolls a good version out everywhere, and waits for that and for the job.
    async fn roll_all(&mut self, when: &str) {
        self.versions += 1;
        let image = format!("web:v{}", self.versions);
        let began = Instant::now();
        loop {
            // Repeated, as a request from the time of the failures may still arrive.
            for (kind, name, _) in ROLLED {
                self.user
                    .apply(&self.sockets(), workload(kind, name, &image))
                    .await;
            }
            sleep(Duration::from_secs(10)).await;
            let Err(divergence) = self.check_settled(&image).await else {
                return;
            };
            note!("not converged: {divergence}");
            assert!(began.elapsed() < SETTLES_WITHIN, "{when}: {divergence}");
        }
    }

    async fn check_settled(&self, image: &str) -> Result<(), String> {
        let lists = [
            self.list::<Deployment>().await?,
            self.list::<StatefulSet>().await?,
            self.list::<DaemonSet>().await?,
            self.list::<Pod>().await?,
            self.list::<Job>().await?,
        ];
        for object in lists.iter().flatten() {
            let name = &object.meta().name;
            let is_settled = match object {
                Object::Job(job) if name == JOB => Some(job.status.succeeded) == job.spec.completions,
                _ if !ROLLED.iter().any(|(_, rolled, _)| name.starts_with(rolled)) => true,
                Object::Pod(pod) => {
                    pod.is_terminal() || pod.is_ready() && pod.spec.containers[0].image == image
                }
                workload => workload
                    .rollout()
                    .is_some_and(|status| status.phase == RolloutPhase::Complete),
            };
            if !is_settled {
                return Err(format!(
                    "{} {name} is at {}",
                    object.kind(),
                    object.to_value()["status"]
                ));
            }
        }
        Ok(())
    }

    async fn list<K: Resource>(&self) -> Result<Vec<Object>, String> {
        let listed = self.user.list::<K>(&self.sockets(), false).await;
        Ok(listed
            .map_err(|status| status.message().to_owned())?
            .into_iter()
            .map(K::into_object)
            .collect())
    }

    async fn delete_all(&self) {
        let rolled = ROLLED.into_iter().map(|(kind, name, _)| (kind, name));
        for (kind, name) in rolled.chain([(Kind::Job, JOB), (Kind::CronJob, CRON_JOB)]) {
            self.user.delete(&self.sockets(), kind, name).await;
        }
    }
}

fn workload(kind: Kind, name: &str, image: &str) -> Value {
    let mut spec = json!({ "selector": { "matchLabels": { "app": name } }, "template": template(name, image, "Always") });
    if kind != Kind::DaemonSet {
        spec["replicas"] = REPLICAS.into();
    }
    if kind == Kind::Deployment {
        spec["strategy"] = json!({ "rollingUpdate": { "maxSurge": 1, "maxUnavailable": 0 } });
    }
    let mut workload = manifest(kind, name, &spec);
    workload["metadata"]["annotations"] = json!({
        rollout::AUTO_ROLLBACK: "true",
        rollout::MIN_HEALTHY_TIME: "2s",
        rollout::CANARY: "[{pods: 1}, {pause: 3s}]",
    });
    workload
}

fn job() -> Value {
    let template = template(JOB, &format!("{WORK}20"), "Never");
    let spec = json!({ "completionMode": "Indexed", "completions": 6, "parallelism": 2, "backoffLimit": 100, "template": template });
    manifest(Kind::Job, JOB, &spec)
}

/// Its jobs take longer than its period.
fn cron_job() -> Value {
    let template = template(CRON_JOB, &format!("{WORK}70"), "Never");
    let spec = json!({ "schedule": "* * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": { "spec": { "template": template } } });
    manifest(Kind::CronJob, CRON_JOB, &spec)
}

fn manifest(kind: Kind, name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": { "name": name }, "spec": spec })
}

fn template(app: &str, image: &str, restart: &str) -> Value {
    json!({
        "metadata": { "labels": { "app": app } },
        "spec": {
            "restartPolicy": restart,
            "terminationGracePeriodSeconds": 5,
            "containers": [{ "name": "main", "image": image }],
        },
    })
}
