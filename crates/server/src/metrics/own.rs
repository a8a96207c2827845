//! The metrics of this server itself: its store, requests, certificates and process.

use skep_api::Ingress;
use skep_observe_metrics::prometheus::{Exposition, Labels};
use skep_observe_verdict::Code;
use skep_state::State;

use crate::{
    clock::now,
    join,
    metrics::Monitor,
    network::Network,
    tasks::{Results, Runner},
    verdict::Verdict,
};

pub(super) fn write(out: &mut Exposition<'_>, monitor: &Monitor, verdict: &Verdict) {
    let Verdict { state, store, .. } = verdict;
    out.group("skep", [(Labels::default(), ())])
        .samples("build_info", "The version.", |(), out| {
            out.put(&[("version", env!("CARGO_PKG_VERSION"))], 1);
        })
        .value("status_ok", "1 if nothing needs attention.", |()| {
            verdict.open().next().is_none()
        })
        .samples(
            "findings",
            "Findings of `skep status` that are not silenced.",
            |(), out| {
                for code in Code::ALL {
                    let count = verdict
                        .open()
                        .filter(|finding| finding.code == code.name())
                        .count();
                    if count > 0 {
                        out.put(
                            &[("code", code.name()), ("severity", &code.severity().to_string())],
                            count,
                        );
                    }
                }
            },
        )
        .value("store_is_leader", "1 on the leader.", |()| {
            monitor.replica.leads()
        })
        .value("store_term", "The Raft term.", |()| {
            monitor.replica.store.term().0
        })
        .value("store_revision", "The applied revision.", |()| state.revision())
        .value("store_objects", "Stored objects.", |()| state.len())
        .value("store_has_quorum", "1 if a linearizable read succeeds.", |()| {
            store.read_millis.is_some()
        })
        .value("store_read_seconds", "Duration of a linearizable read.", |()| {
            store.read_millis.map(|millis| millis / 1000.0)
        })
        .value("store_servers", "Members.", |()| store.servers.total)
        .value("store_servers_unreachable", "Members that do not answer.", |()| {
            store.servers.failing
        })
        .value(
            "audit_events_dropped_total",
            "Audit events that were lost.",
            |()| Some(monitor.authorizer.audit.as_ref()?.dropped()),
        )
        .samples(
            "certificate_expiration_timestamp_seconds",
            "End of validity.",
            |(), out| {
                for (subject, not_after) in join::expiries(&monitor.membership, state) {
                    out.put(&[("subject", &subject)], not_after);
                }
            },
        );
    monitor.requests.write(out);
    tasks(out, &monitor.runner);
    exports(out, monitor);
    ingresses(out, &monitor.network, state);
    process(out, monitor);
}

/// The leader's tasks, as far as they have run on this server.
fn tasks(out: &mut Exposition<'_>, runner: &Runner) {
    let results = runner.results();
    let tasks = results
        .iter()
        .map(|(name, results)| (Labels::new(&[("task", *name)]), *results));
    out.group("skep_task", tasks)
        .value("runs_total", "Completed runs.", |task: Results| task.runs)
        .value("failures_total", "Runs that failed.", |task| task.failures)
        .value(
            "over_budget_total",
            "Runs that exceeded their time budget.",
            |task| task.over_budget,
        )
        .value("last_run_failed", "1 if the last run failed.", |task| {
            task.last_failed
        })
        .value("last_run_seconds", "Duration of the last run.", |task| {
            task.last_duration.as_secs_f64()
        });
}

fn exports(out: &mut Exposition<'_>, monitor: &Monitor) {
    let statuses = monitor.telemetry.statuses();
    let labelled = statuses.iter().map(|(name, signal, status)| {
        (
            Labels::new(&[("export", name), ("signal", &format!("{signal:?}"))]),
            status,
        )
    });
    out.group("skep_telemetry", labelled)
        .value("queued_bytes", "Disk space of the queue.", |status| {
            status.queued_bytes
        })
        .value("dropped_total", "Batches that the queue has lost.", |status| {
            status.dropped
        })
        .value(
            "refused_total",
            "Requests with data that the receiver has refused.",
            |status| status.refused,
        );
}

/// The Ingress counters of this server's agents.
fn ingresses(out: &mut Exposition<'_>, network: &Network, state: &State) {
    let routes = state
        .list::<Ingress>(None)
        .flat_map(|ingress| network.requests.of(&ingress.metadata.key()).routes);
    let routes: Vec<_> = routes.collect();
    let labelled = routes.iter().map(|route| {
        (
            Labels::new(&[
                ("namespace", &route.namespace),
                ("ingress", &route.ingress),
                ("host", &route.host),
                ("path", &route.path),
            ]),
            route,
        )
    });
    out.group("skep_ingress", labelled)
        .value("requests_total", "Answered requests.", |route| route.requests)
        .value(
            "failures_total",
            "Answers with a status of 500 or more.",
            |route| route.failures,
        )
        .value("request_seconds_total", "Time spent on answers.", |route| {
            route.millis as f64 / 1000.0
        });
}

fn process(out: &mut Exposition<'_>, monitor: &Monitor) {
    let read = |name: &str| std::fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default();
    let usage = skep_observe_metrics::kernel::process(&read("stat"), &read("status"));
    let start = now().as_millis() as f64 / 1000.0 - monitor.membership.started.elapsed().as_secs_f64();
    // Computed once, because alerts take a change for a restart.
    let start = *monitor.start_seconds.get_or_init(|| start.round());
    out.group("process", usage.map(|usage| (Labels::default(), usage)))
        .value("cpu_seconds_total", "CPU time.", |usage| {
            usage.cpu_nanos_total as f64 / 1e9
        })
        .value("resident_memory_bytes", "Resident memory.", |usage| {
            usage.rss_bytes
        })
        .value("start_time_seconds", "When the server started.", |_| start);
}
