//! The state machine of a rollout: from the stored status and the pods to the next status.

use std::time::Duration;

use skep_api::{
    EventType, Object,
    duration::human,
    hash::{fnv, word},
    rollout::{BLUE_GREEN, CANARY, Check, CheckStatus, Policy, Request, RolloutPhase, RolloutStatus, Step},
};

use super::{Hold, NAME, Observed, health::Health, job, spec, step_outcome::StepOutcome, traffic};
use crate::{Context, EventNote, Reconciled};

/// How far the clocks of two leaders may differ without an effect.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(60);

/// The next status; `None` if the workload is rolled back.
pub(super) fn run<'a>(
    ctx: &Context<'a>,
    workload: &Object,
    policy: &Policy,
    seen: &Observed<'_, 'a>,
    result: &mut Reconciled,
) -> Option<RolloutStatus> {
    let status = resumed(ctx, workload, policy, seen);
    if status.phase == RolloutPhase::Complete && status.stable_revision == status.revision {
        return Some(status);
    }
    let health = Health::of(ctx, policy, seen, result);
    let mut pass = Pass {
        ctx,
        workload,
        policy,
        seen,
        health,
        status,
        result,
    };
    match pass.advance() {
        StepOutcome::Done => pass.complete(),
        StepOutcome::Wait(phase, awaited) => pass.wait(phase, &awaited),
        StepOutcome::RollBack(why) => {
            pass.roll_back(&why);
            return None;
        }
    }
    let mut status = pass.status;
    status.serving_revision = traffic::serving(ctx.state, workload, policy, &status, seen.available);
    if policy.supervised {
        job::clean_up(ctx.state, workload, &status, result);
    }
    Some(status)
}

/// The stored status, or a fresh one if the template or the steps have changed.
fn resumed(ctx: &Context<'_>, workload: &Object, policy: &Policy, seen: &Observed<'_, '_>) -> RolloutStatus {
    let mut stored = workload.rollout().cloned().unwrap_or_default();
    // The clock was set back: pauses and deadlines start over instead of lasting that much longer.
    for time in [&mut stored.step_start_time, &mut stored.progress_time] {
        time.take_if(|time| time.since(ctx.now) > CLOCK_SKEW_MAX);
    }
    let is_same = stored.revision == seen.revision;
    if stored.stable_revision != seen.revision
        && spec::revision(ctx.state, workload, &stored.stable_revision).is_none()
    {
        stored.stable_revision.clear();
    }
    let steps = workload.meta().annotations.get(if policy.is_blue_green() {
        BLUE_GREEN
    } else {
        CANARY
    });
    let steps_hash = steps.map_or_default(|text| word(fnv(&[text.as_bytes()]), 8));
    if is_same && (stored.phase == RolloutPhase::Complete || stored.steps_hash == steps_hash) {
        return stored;
    }
    // Only a promotion or a rollback moves the traffic of blue/green, so a switch that was made stays in effect.
    let mut step = 0;
    if traffic::has_switched(ctx.state, workload, &stored) {
        if is_same {
            let switch = policy.steps.iter().position(|step| *step == Step::Switch);
            step = switch.and_then(|at| u16::try_from(at + 1).ok()).unwrap_or(0);
        } else if seen.revision != stored.stable_revision {
            stored.previous_revision =
                std::mem::replace(&mut stored.stable_revision, stored.revision.clone());
        }
    }
    RolloutStatus {
        // Without pods there is nothing to replace, and scaling up later is no rollout.
        phase: if seen.size == 0 && seen.old == 0 {
            RolloutPhase::Complete
        } else {
            RolloutPhase::Progressing
        },
        revision: seen.revision.to_owned(),
        promoted: stored.previous_revision == seen.revision,
        stable_revision: stored.stable_revision,
        previous_revision: stored.previous_revision,
        serving_revision: stored.serving_revision,
        step,
        steps_hash,
        ..RolloutStatus::default()
    }
}

struct Pass<'p, 'a> {
    ctx: &'p Context<'a>,
    workload: &'p Object,
    policy: &'p Policy,
    seen: &'p Observed<'p, 'a>,
    health: Health<'a>,
    status: RolloutStatus,
    result: &'p mut Reconciled,
}

impl Pass<'_, '_> {
    /// Goes through the steps until one has to wait.
    fn advance(&mut self) -> StepOutcome {
        if self.status.phase == RolloutPhase::Complete {
            return StepOutcome::Done;
        }
        let policy = self.policy;
        match Request::of(self.workload.meta(), &self.status) {
            Some(Request::Abort) => {
                return StepOutcome::RollBack("aborted with `skep rollout abort`".to_owned());
            }
            Some(Request::PromoteFull) => self.status.promoted = true,
            Some(Request::Promote) if policy.step(&self.status).is_some_and(Step::is_gate) => {
                self.next_step("promoted");
            }
            Some(Request::Promote) | None => {}
        }
        while let Some(step) = policy.step(&self.status) {
            if self.is_skipped(step) {
                self.next_step("skipped");
                continue;
            }
            match self.judge(step) {
                StepOutcome::Done => self.next_step("done"),
                other => return other,
            }
        }
        self.judge_rest()
    }

    /// A full promotion of blue/green still waits for all new pods, and keeps the old ones for the last step.
    fn is_skipped(&self, step: &Step) -> bool {
        let is_last = usize::from(self.status.step) + 1 == self.policy.steps.len();
        self.status.promoted && (!self.policy.is_blue_green() || step.is_gate() && !is_last)
    }

    fn judge(&mut self, step: &Step) -> StepOutcome {
        let now = self.ctx.now;
        let size = self.seen.size;
        if size == 0 {
            return StepOutcome::Wait(RolloutPhase::Paused, "there are no pods to judge".to_owned());
        }
        let wanted = Hold::of(self.policy, &self.status).map_or(size, |hold| hold.new_pods(size));
        if self.health.healthy < wanted {
            return self.await_pods(wanted);
        }
        let began = *self.status.step_start_time.get_or_insert(now);
        match step {
            Step::Pause(None) => StepOutcome::Wait(
                RolloutPhase::Paused,
                "waiting for `skep rollout promote`".to_owned(),
            ),
            Step::Pause(Some(time)) if now < began.plus(*time) => {
                self.result.again_at(now, began.plus(*time));
                StepOutcome::Wait(
                    RolloutPhase::Paused,
                    format!("waiting until {}", began.plus(*time).whole_secs()),
                )
            }
            Step::Pods(_) | Step::Traffic(_) | Step::Switch | Step::Pause(_) => StepOutcome::Done,
            Step::Check(check) => self.within_deadline(measured(check, &self.status.check), check.interval),
            Step::Job(template) => {
                let step_result = job::run(
                    self.ctx,
                    self.workload,
                    &self.status,
                    template,
                    &self.health.pods,
                    self.result,
                );
                self.within_deadline(step_result, Duration::ZERO)
            }
        }
    }

    /// After the steps: all pods have to be new and healthy.
    fn judge_rest(&mut self) -> StepOutcome {
        let Observed {
            size, partition, old, ..
        } = *self.seen;
        let kept = partition.min(old);
        if self.health.healthy < size - kept {
            self.await_pods(size - kept)
        } else if kept > 0 {
            StepOutcome::Wait(RolloutPhase::Paused, "waiting for a lower partition".to_owned())
        } else if old > 0 {
            StepOutcome::Wait(
                RolloutPhase::Progressing,
                "waiting for the old pods to end".to_owned(),
            )
        } else {
            StepOutcome::Done
        }
    }

    fn await_pods(&mut self, wanted: i32) -> StepOutcome {
        let awaited = format!("{} of {wanted} new pods are healthy", self.health.healthy);
        if !self.policy.supervised {
            return StepOutcome::Wait(RolloutPhase::Progressing, awaited);
        }
        // Only a new maximum is progress: a pod that flaps must not restart the deadline.
        let progress = self.seen.available + self.health.healthy;
        let was_waiting = matches!(self.status.phase, RolloutPhase::Paused | RolloutPhase::Checking);
        if progress > self.status.progress || was_waiting {
            (self.status.progress, self.status.progress_time) = (progress, None);
        }
        let late = self
            .is_late(Duration::ZERO)
            .then(|| format!("no progress for {}", human(self.policy.deadline)));
        let failed = self.health.too_many_failed(self.policy, self.seen.size);
        let rolls_back = self.policy.auto_rollback && self.status.is_leaving_stable();
        match (failed, late) {
            (None, None) => StepOutcome::Wait(RolloutPhase::Progressing, awaited),
            (Some(why), _) if rolls_back => StepOutcome::RollBack(why),
            (_, Some(late)) if rolls_back => StepOutcome::RollBack(format!(
                "{late}: {}",
                self.health.first_problem().unwrap_or(awaited)
            )),
            (_, Some(late)) => StepOutcome::Wait(RolloutPhase::Failed, format!("{late}: {awaited}")),
            (Some(why), None) => StepOutcome::Wait(RolloutPhase::Failed, why),
        }
    }

    /// A check that comes to no result has failed.
    fn within_deadline(&mut self, step_result: StepOutcome, interval: Duration) -> StepOutcome {
        if self.status.phase != RolloutPhase::Checking {
            self.status.progress_time = None;
        }
        match step_result {
            StepOutcome::Wait(_, awaited) if self.is_late(interval) => StepOutcome::RollBack(format!(
                "no result for {}: {awaited}",
                human(self.policy.deadline)
            )),
            other => other,
        }
    }

    /// True once the deadline has passed; starts it if it does not run, and requests a reconciliation at its end.
    fn is_late(&mut self, grace: Duration) -> bool {
        let now = self.ctx.now;
        let since = *self.status.progress_time.get_or_insert(now);
        let limit = self.policy.deadline.saturating_add(grace);
        // A new leader does not take back a failure.
        let deadline = match self.status.phase {
            RolloutPhase::Failed => since.plus(limit),
            _ => self.ctx.progress_deadline(since, limit),
        };
        if now < deadline {
            self.result.again_at(now, deadline);
        }
        now >= deadline
    }

    fn next_step(&mut self, how: &str) {
        self.emit_event(EventType::Normal, "RolloutStep", self.at_step(how));
        let status = &mut self.status;
        status.step += 1;
        status.check = CheckStatus::default();
        (status.step_start_time, status.progress_time, status.progress) = (None, None, 0);
    }

    fn wait(&mut self, phase: RolloutPhase, awaited: &str) {
        let message = self.at_step(awaited);
        if phase == RolloutPhase::Failed && self.status.phase != phase {
            self.emit_event(EventType::Warning, "RolloutFailed", message.clone());
        }
        self.status.phase = phase;
        self.status.message = if self.policy.supervised {
            message
        } else {
            String::new()
        };
    }

    fn complete(&mut self) {
        let RolloutStatus {
            revision,
            mut stable_revision,
            mut previous_revision,
            ..
        } = self.status.clone();
        if stable_revision != revision && self.health.healthy >= self.seen.size.max(1) {
            let left = std::mem::replace(&mut stable_revision, revision.clone());
            // A revision that was undone has to pass the steps again.
            previous_revision = if previous_revision == revision {
                String::new()
            } else {
                left
            };
            if self.policy.supervised {
                self.emit_event(
                    EventType::Normal,
                    "RolloutComplete",
                    format!("All pods of {revision} are healthy"),
                );
            }
        }
        self.status = RolloutStatus {
            phase: RolloutPhase::Complete,
            revision,
            stable_revision,
            previous_revision,
            ..RolloutStatus::default()
        };
    }

    fn roll_back(&mut self, why: &str) {
        let revision = &self.status.revision;
        let stable = &self.status.stable_revision;
        let message = format!("from {revision} to {stable}: {}", self.at_step(why));
        self.result
            .changes
            .extend(spec::roll_back(self.ctx.state, self.workload, stable, &message));
        self.emit_event(EventType::Warning, "RolledBack", format!("Rolled back {message}"));
    }

    /// `step 2 of 4 (pause: 5m): TEXT`.
    fn at_step(&self, text: &str) -> String {
        match self.policy.step(&self.status) {
            Some(step) => format!(
                "step {} of {} ({step}): {text}",
                self.status.step + 1,
                self.policy.steps.len()
            ),
            None => text.to_owned(),
        }
    }

    fn emit_event(&mut self, r#type: EventType, reason: &str, message: String) {
        self.result
            .events
            .push(EventNote::about(self.workload, r#type, NAME, reason, message));
    }
}

fn measured(check: &Check, status: &CheckStatus) -> StepOutcome {
    if status.failed > check.failure_limit {
        return StepOutcome::RollBack(status.message.clone());
    }
    if status.passed >= check.count {
        return StepOutcome::Done;
    }
    let mut awaited = format!("{} of {} measurements passed", status.passed, check.count);
    if !status.message.is_empty() {
        awaited = format!("{awaited}, {} failed; last: {}", status.failed, status.message);
    }
    StepOutcome::Wait(RolloutPhase::Checking, awaited)
}
