//! Reads a site's report from the state, and finds the object that explains a failure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
    time::Duration,
};

use skep_api::{
    Application, ApplicationObject, Condition, ContainerStatus, Kind, Node, ObjectKey, Pod, ReleasePhase,
    Resource, Secret, Time, marks,
};
use skep_controllers::topmost_owner;
use skep_deploy_pull_plan::{
    PullSpec, Reason,
    site::{Restarts, Share, SiteReport, SiteWork, Suspect, site_secret_name},
};
use skep_observe_verdict::pod_obstacle;
use skep_state::State;
use tokio::time::Instant;

use super::Notes;
use crate::{clock::now, replica::Replica, tasks::applications::spec};

/// A pod may be unready or without a node for this long before it is the cause of anything.
const START: Duration = Duration::from_secs(20);

/// The exit code of a container whose engine has stopped under it.
const ENGINE_STOPPED: i32 = 255;

/// The spec of a report, without its date; and further signs of a change that is worth a report.
pub(super) fn spec(
    replica: &Replica,
    key: &ObjectKey,
    notes: &mut Notes,
) -> Result<(PullSpec, String), Arc<str>> {
    let state = &replica.view();
    let app = state.get::<Application>(key);
    let (app, source) = app
        .and_then(|app| Some((app, app.spec.source.as_ref()?)))
        .ok_or("the application has no source")?;
    let family = app.family(&|key| state.get(key));
    let pods = pods(state, &family);
    let mut report = report(replica, state, app, notes);
    let last = app
        .spec
        .releases
        .last()
        .filter(|last| last.phase == ReleasePhase::Deployed);
    let release = format!("{} {:?}", report.revision, last.map(|last| last.number));
    let containers = pods.iter().flat_map(|(pod, _)| restarts(state, pod)).collect();
    report.crashes = notes.crashes.observe(
        &release,
        last.is_some() && report.is_healthy(),
        containers,
        Instant::now().into_std(),
    );
    let is_failing = !report.is_healthy() || report.crashes > 0 || !report.installing.is_empty();
    let lookup = |kind, name: &str| spec::reference(state, kind, &ObjectKey::new(&key.namespace, name));
    let secret = lookup(Kind::Secret, &site_secret_name(&key.name)).and_then(Secret::from_object);
    let stored = secret.iter().flat_map(|secret| {
        secret
            .data
            .keys()
            .filter_map(|name| Some((name.clone(), secret.text(name)?)))
    });
    let work = SiteWork {
        suspect: (is_failing && report.share >= Share::Findings)
            .then(|| suspect(&family, &pods, report.crashes > 0, now()))
            .flatten(),
        stored: stored.collect(),
        report,
        ..SiteWork::default()
    };
    let mut spec = PullSpec {
        namespace: key.namespace.clone(),
        name: key.name.clone(),
        source: source.clone(),
        directory: spec::directory(app, source),
        site_work: Some(Box::new(work)),
        ..PullSpec::default()
    };
    spec.directory.as_mut_os_string().push("-reports");
    spec.resolve_login(&lookup).map_err(|error| error.to_string())?;
    let all = state
        .list::<Application>(None)
        .filter(|_| Share::of(app) >= Share::Findings);
    let signs = all
        .filter(|other| matches!(other.sync_reason(), "Drifted" | "Suspended"))
        .map(|other| other.metadata.uid.as_str());
    Ok((spec, signs.collect()))
}

/// `Unreachable` is omitted: it is stale on delivery.
fn report(replica: &Replica, state: &State, app: &Application, notes: &Notes) -> SiteReport {
    static PROCESS: LazyLock<String> = LazyLock::new(crate::stamp::uid);
    let source = app.spec.source.clone().unwrap_or_default();
    let health = app.health();
    let synced = Condition::find(&app.status.conditions, Application::SYNCED);
    let omitted = [Reason::Synced, Reason::Absent, Reason::Unreachable];
    let problem = synced.filter(|synced| !omitted.iter().any(|reason| reason.is_in(synced)));
    let installed = app
        .status
        .source
        .as_ref()
        .map_or_default(|pulled| pulled.revision.clone());
    let (revision, rejection) = notes
        .pulling
        .failing
        .clone()
        .unwrap_or_else(|| (installed, spec::rejection(app).to_owned()));
    let mut report = SiteReport {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: replica.store.cluster_id().to_owned(),
        lineage: format!("{:.8}", replica.store.lineage()),
        reporter: format!("{:.8}-{}", *PROCESS, replica.store.term().0),
        installing: Some(notes.pulling.installing.clone())
            .filter(|next| *next != revision)
            .unwrap_or_default(),
        revision,
        rejection,
        health: String::from_iter(health.map(|health| &*health.reason)),
        problem: String::from_iter(
            problem
                .or(health.filter(|health| health.reason != "Empty"))
                .map(|one| &*one.message),
        ),
        nodes: state.count(Kind::Node),
        ready_nodes: state.list::<Node>(None).filter(|node| node.is_ready()).count(),
        site: source.site.clone(),
        interval_seconds: source.every().as_secs(),
        is_suspended: source.suspend,
        share: Share::of(app),
        ..SiteReport::default()
    };
    let accepted = app
        .metadata
        .annotations
        .get(marks::ACCEPT)
        .map_or("", String::as_str)
        .split(',');
    report.details.accepts = accepted
        .map(str::trim)
        .filter(|kind| !kind.is_empty())
        .take(8)
        .map(|kind| format!("{kind:.30}"))
        .collect();
    report
        .details
        .gaps
        .extend(notes.errand_error.as_deref().map(str::to_owned));
    report
}

/// The pods of these applications and of the hooks beside them, each with its workload.
fn pods<'a>(state: &'a State, family: &[&'a Application]) -> Vec<(&'a Pod, ApplicationObject)> {
    let mut listed: BTreeMap<&str, BTreeSet<_>> = BTreeMap::new();
    for app in family {
        let of_charts = app.spec.charts.iter().filter_map(|chart| chart.split('/').next());
        for namespace in of_charts {
            listed.entry(namespace).or_default();
        }
        for object in app
            .spec
            .objects
            .iter()
            .filter(|object| !object.namespace.is_empty())
        {
            listed
                .entry(&object.namespace)
                .or_default()
                .insert(object.identity());
        }
    }
    let mut pods = Vec::new();
    for (namespace, objects) in listed {
        for pod in state
            .list::<Pod>(Some(namespace))
            .filter(|pod| !pod.metadata.is_deleting())
        {
            let (kind, key) = topmost_owner(state, pod);
            let owner = ApplicationObject::new(kind, &key.namespace, &key.name);
            let is_hook = || {
                state
                    .object(kind, &key)
                    .is_some_and(|object| object.meta().annotations.contains_key("helm.sh/hook"))
            };
            if objects.contains(&owner.identity()) || is_hook() {
                pods.push((pod, owner));
            }
        }
    }
    pods
}

/// Of the containers that are meant to run for ever.
fn restarts(state: &State, pod: &Pod) -> Vec<Restarts> {
    let node = state.get::<Node>(&ObjectKey::cluster(&pod.spec.node_name));
    let ready_since = node.and_then(|node| {
        node.status
            .conditions
            .iter()
            .find(|one| one.r#type == skep_api::NodeConditionType::Ready)?
            .last_transition_time
    });
    let of_container = |status: &ContainerStatus| {
        let end = status.last_state.terminated.as_ref();
        Restarts {
            id: format!("{}/{}", pod.metadata.uid, status.name),
            count: status.restart_count,
            is_of_reboot: end
                .is_none_or(|end| end.exit_code == ENGINE_STOPPED || end.finished_at <= ready_since),
        }
    };
    let is_of_job = pod
        .metadata
        .controller()
        .is_some_and(|owner| owner.kind == Kind::Job.as_str());
    pod.status
        .container_statuses
        .iter()
        .filter(|_| !is_of_job)
        .map(of_container)
        .collect()
}

/// Changes when a pod fails in a new way: its restarts, and the number of its containers that are down for a reason.
pub(super) fn signs_of(pod: &Pod) -> (i32, usize) {
    let restarts = statuses(pod)
        .map(|status| status.restart_count)
        .fold(0, i32::saturating_add);
    (restarts, statuses(pod).filter(|status| is_down(status)).count())
}

fn statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status
        .init_container_statuses
        .iter()
        .chain(&pod.status.container_statuses)
}

fn is_down(status: &ContainerStatus) -> bool {
    let is_starting = |reason: &str| matches!(reason, "ContainerCreating" | "PodInitializing");
    status
        .state
        .terminated
        .as_ref()
        .is_some_and(|end| end.exit_code != 0)
        || status
            .state
            .waiting
            .as_ref()
            .is_some_and(|waiting| !is_starting(&waiting.reason))
}

/// A container that fails, or else a pod that does not get ready, or else the deepest application that has failed.
fn suspect(
    family: &[&Application],
    pods: &[(&Pod, ApplicationObject)],
    has_crashes: bool,
    now: Time,
) -> Option<Suspect> {
    let of_pod = |pod: &Pod, summary, log| Suspect {
        kind: Kind::Pod,
        key: pod.key(),
        summary,
        details: String::new(),
        log,
    };
    // The failed Job of a CronJob has a finding of its own, and stays for days.
    let pods = || {
        pods.iter().filter(|(pod, owner)| {
            !owner.is_of(Kind::CronJob) && pod.status.phase != skep_api::PodPhase::Succeeded
        })
    };
    let failing = pods().flat_map(|(pod, owner)| statuses(pod).map(move |status| (*pod, owner, status)));
    let failing = failing.filter(|(pod, _, status)| {
        is_down(status) || status.restart_count > 0 && (has_crashes || !pod.is_ready())
    });
    let last_end = |status: &ContainerStatus| {
        status
            .state
            .terminated
            .as_ref()
            .or(status.last_state.terminated.as_ref())
            .cloned()
    };
    let failing = failing.max_by_key(|(_, _, status)| last_end(status).and_then(|end| end.finished_at));
    if let Some((pod, owner, status)) = failing {
        let name = &status.name;
        return Some(match last_end(status) {
            Some(end) => {
                let how = if end.reason == "OOMKilled" {
                    "has run out of memory".to_owned()
                } else {
                    format!("has exited with code {}", end.exit_code)
                };
                of_pod(
                    pod,
                    format!("{owner}: container {name} {how}"),
                    Some((name.clone(), status.state.terminated.is_none())),
                )
            }
            None => of_pod(pod, format!("{owner}: {}", pod_obstacle(pod, now)), None),
        });
    }
    let is_late = |pod: &Pod| {
        !pod.is_ready()
            && pod
                .metadata
                .creation_timestamp
                .is_some_and(|created| now.since(created) > START)
    };
    let is_unplaced = |pod: &Pod| {
        Condition::find(&pod.status.conditions, "PodScheduled")
            .is_some_and(|scheduled| scheduled.reason == "Unschedulable")
    };
    if let Some((pod, owner)) = pods().find(|(pod, _)| is_unplaced(pod)) {
        // The scheduler's message counts and names the site's nodes.
        return Some(Suspect {
            details: pod_obstacle(pod, now),
            ..of_pod(pod, format!("{owner}: no node takes its pod"), None)
        });
    }
    if let Some((pod, owner)) = pods().find(|(pod, _)| is_late(pod)) {
        let running = statuses(pod).find(|status| !status.ready && status.state.running.is_some());
        return Some(of_pod(
            pod,
            format!("{owner}: {}", pod_obstacle(pod, now)),
            running.map(|status| (status.name.clone(), false)),
        ));
    }
    family[1..].iter().rev().find_map(|child| {
        let synced = Condition::find(&child.status.conditions, Application::SYNCED)?;
        [Reason::Rejected, Reason::Failed, Reason::Misconfigured]
            .iter()
            .any(|reason| reason.is_in(synced))
            .then(|| Suspect {
                kind: Kind::Application,
                key: child.key(),
                summary: format!("application {}: {}", child.key(), synced.message),
                details: String::new(),
                log: None,
            })
    })
}
