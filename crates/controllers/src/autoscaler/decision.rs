//! Decides a workload's size, and explains it.

use skep_api::{Condition, MetricSpec, autoscaling::Extensions};
use skep_state::{Change, State};

use super::{
    History, Readings, Target,
    limits::Limit,
    proposal::Calculator,
    status::{ABLE, ACTIVE, LIMITED, Report, SCALED_TO_ZERO},
};

const TOLERANCE_MILLIS: i64 = 100;

/// A number of replicas, and the reason as a clause.
struct Size {
    replicas: i32,
    why: String,
}

/// The change of the workload, if it needs one.
pub(super) fn decide(
    state: &State,
    readings: &Readings<'_>,
    history: &mut History,
    report: &mut Report<'_>,
) -> Option<Change> {
    let target = scalable(state, report)?;
    let Size { replicas, why } = size(&target, readings, history, report)?;
    report
        .status
        .explanation
        .insert(0, format!("The size is {replicas}: {why}."));
    if replicas == target.replicas {
        return None;
    }
    let change = target
        .scale(replicas)
        .map_err(|why| report.fail(ABLE, "FailedRescale", &why))
        .ok()?;
    history.scaled(readings.at, replicas - target.replicas);
    report
        .status
        .conditions
        .retain(|condition| condition.r#type != SCALED_TO_ZERO);
    report.rescaled(replicas, &why);
    Some(change)
}

/// The workload, if this autoscaler may scale it.
fn scalable<'a>(state: &'a State, report: &mut Report<'_>) -> Option<Target<'a>> {
    let target = Target::of(state, report.autoscaler)
        .map_err(|why| report.fail(ABLE, "FailedGetScale", &why))
        .ok()?;
    (report.status.current_replicas, report.status.desired_replicas) = (target.replicas, target.replicas);
    report.set(ABLE, true, "ReadyForNewScale", "the workload can be scaled");
    if target.replicas > 0 {
        report
            .status
            .conditions
            .retain(|condition| condition.r#type != SCALED_TO_ZERO);
    } else if !Condition::is_true(&report.status.conditions, SCALED_TO_ZERO) {
        report.fail(
            ACTIVE,
            "ScalingDisabled",
            "the workload was set to 0 replicas by hand; scale it to 1 to resume autoscaling",
        );
        return None;
    }
    if let Some(conflicting_autoscaler) = target.conflicting_autoscaler(report.autoscaler) {
        report.fail(
            ACTIVE,
            "AmbiguousSelector",
            &format!("autoscaler {conflicting_autoscaler} scales the same pods; delete one of the two"),
        );
        return None;
    }
    Some(target)
}

fn size(
    target: &Target<'_>,
    readings: &Readings<'_>,
    history: &mut History,
    report: &mut Report<'_>,
) -> Option<Size> {
    let spec = &report.autoscaler.spec;
    let current = target.replicas;
    let at = readings.at;
    let windows = Extensions::of(report.autoscaler).windows;
    let window = windows.iter().find(|window| window.is_open(readings.now));
    let bounds = Limit::bounds(spec, window);
    let floor = window.map(|window| window.min_replicas);
    report.status.window_min_replicas = report.status.window_min_replicas.max(floor);
    if let Some(side) = bounds.exceeded(current) {
        let why = format!("{current} is beyond {}", side.name);
        report.set(LIMITED, true, side.reason, &why);
        return Some(Size {
            replicas: side.replicas,
            why,
        });
    }
    let recommended = recommend(target, readings, report)?;
    history.recommend(at, current, recommended.replicas);
    let mut limits = [
        history.stabilization(spec, at, current),
        history.rate(spec, at, current),
        bounds,
    ];
    let held = std::mem::replace(&mut report.status.window_min_replicas, floor);
    if held > floor && held >= Some(current) {
        // The window that held these replicas has ended: `behavior` does not keep them.
        (limits[0].lower.replicas, limits[1].lower.replicas) = (0, 0);
    }
    Some(limited(&recommended, &limits, report))
}

/// The largest proposal of the metrics. A failed metric forbids scaling down, but not up.
fn recommend(target: &Target<'_>, readings: &Readings<'_>, report: &mut Report<'_>) -> Option<Size> {
    let spec = &report.autoscaler.spec;
    let current = target.replicas;
    let [down, up] = [spec.scale_down(), spec.scale_up()]
        .map(|rules| rules.tolerance.map_or(TOLERANCE_MILLIS, |stated| stated.millis()) as f64 / 1000.0);
    let calculator = Calculator {
        readings,
        pods: target.pods(),
        current,
        tolerated: 1.0 - down..=1.0 + up,
    };
    let mut sizes = Vec::new();
    let mut failures = Vec::new();
    for (index, metric) in spec.metrics.iter().filter_map(MetricSpec::metric).enumerate() {
        let proposal = calculator.propose(index, &metric);
        let each = if metric.target.average_value.is_some() {
            " a pod"
        } else {
            ""
        };
        match &proposal {
            Ok(found) => sizes.push(Size {
                replicas: found.replicas,
                why: format!(
                    "{metric} at {}{each} (target {}) calls for {}{}",
                    found.reading, metric.target, found.replicas, found.remark
                ),
            }),
            Err(_) if current == 0 && metric.is_per_pod() => {}
            Err(why) => failures.push((
                format!("FailedGet{:?}Metric", metric.r#type),
                format!("{metric} is unknown: {why}"),
            )),
        }
        report
            .status
            .current_metrics
            .push(metric.status(proposal.ok().map(|found| found.reading)));
    }
    let largest = sizes.into_iter().rev().max_by_key(|size| size.replicas);
    if let Some((reason, why)) = failures.first()
        && largest.as_ref().is_none_or(|size| size.replicas < current)
    {
        report.fail(ACTIVE, reason, why);
        return None;
    }
    report.status.explanation.extend(
        failures
            .iter()
            .map(|(_, why)| format!("It cannot fall while {why}.")),
    );
    report.set(ACTIVE, true, "ValidMetricFound", "a size was computed");
    Some(largest.unwrap_or_else(|| Size {
        replicas: 0,
        why: "no metric calls for a pod".to_owned(),
    }))
}

/// Applies the limits in order, and reports what the size would be without each one that has an effect.
fn limited(recommended: &Size, limits: &[Limit], report: &mut Report<'_>) -> Size {
    let through = |limits: &[Limit], replicas| {
        limits
            .iter()
            .fold(replicas, |replicas, limit| limit.clamp(replicas))
    };
    let replicas = through(limits, recommended.replicas);
    let mut why = recommended.why.clone();
    report.set(
        LIMITED,
        false,
        "DesiredWithinRange",
        "no bound or policy limits the size",
    );
    for (index, limit) in limits.iter().enumerate() {
        let wanted = through(&limits[..index], recommended.replicas);
        let Some(side) = limit.exceeded(wanted) else {
            continue;
        };
        why = format!("{}, but {} applies", recommended.why, side.name);
        let condition = if limit.is_stabilization { ABLE } else { LIMITED };
        report.set(condition, true, side.reason, format!("{} applies", side.name));
        let without = through(&limits[index + 1..], wanted);
        let still = if without == replicas { "still " } else { "" };
        report
            .status
            .explanation
            .push(format!("Without {} it would {still}be {without}.", side.name));
    }
    Size { replicas, why }
}
