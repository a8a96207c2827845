//! Waits for the workloads, Jobs and child applications of a release.

use anyhow::bail;
use serde_json::Value;
use skep_api::{Application, ConditionStatus, Job, Kind, health::Health};
use skep_client::{Header, ResourceId, live};
use skep_deploy_plan::{Plan, Stage, Target};

use super::{delays, failed_hooks, session::Session};
use crate::rollout;

impl Session<'_> {
    /// Takes the plan's steps that wait for health, at the end of a release.
    pub(super) async fn wait_for_all(&self, plan: &Plan) -> anyhow::Result<()> {
        for step in plan.stage(Stage::Health) {
            if let Target::Object(id) = &step.target
                && let Err(mut failure) = self.wait_for(id).await
            {
                if id.kind == Kind::Job {
                    failure = failed_hooks::with_output(self.ctx, id, failure).await;
                }
                return Err(failure.context(format!("the release is applied, but {id} is not ready")));
            }
        }
        Ok(())
    }

    /// As [`Self::until_ready`], up to the timeout, and with the reasons for delays.
    pub(super) async fn wait_for(&self, id: &ResourceId) -> anyhow::Result<()> {
        self.print_line(&format!("waiting for {id}"))?;
        let ready = tokio::select! {
            ready = rollout::within(self.options.timeout, self.until_ready(id)) => ready,
            never = delays::report(self.ctx, &id.namespace) => match never {},
        };
        if ready.is_err() {
            rollout::explain(self.ctx, id).await;
        }
        ready
    }

    /// Waits until a workload is rolled out, a Job or Pod has succeeded, or an application is synced and healthy.
    pub(super) async fn until_ready(&self, id: &ResourceId) -> anyhow::Result<()> {
        let check = async |object: Option<&Value>| {
            let is_ready = match object {
                // It has outlived its `ttlSecondsAfterFinished`.
                None if id.kind == Kind::Job => true,
                None => bail!("it was deleted"),
                Some(child) if id.kind == Kind::Application => {
                    self.is_child_ready(&live::typed(child.clone())?)?
                }
                Some(object) => has_succeeded(object)?,
            };
            Ok(is_ready.then_some(()))
        };
        self.retry(async || match id.kind {
            Kind::Job | Kind::Pod | Kind::Application => live::follow(self.ctx, id, &check).await,
            _ => rollout::until_complete(self.ctx, id).await,
        })
        .await
    }

    /// A pull outwaits the failure of a child, which may not have polled its repair yet.
    fn is_child_ready(&self, child: &Application) -> anyhow::Result<bool> {
        if !self.options.is_pull && child.overall_health() == Health::Failed {
            bail!("it has failed: see {}", child.command("status"));
        }
        Ok(child.is_ready())
    }
}

/// False while a Job or Pod runs, and an error if it has failed.
pub(super) fn has_succeeded(object: &Value) -> anyhow::Result<bool> {
    if Header::of(object).kind() == Kind::Pod.as_str() {
        return match object["status"]["phase"].as_str() {
            Some("Failed") => bail!("it has failed"),
            phase => Ok(phase == Some("Succeeded")),
        };
    }
    let job: Job = live::typed(object.clone())?;
    let conditions = job.status.conditions.iter();
    for condition in conditions.filter(|condition| condition.status == ConditionStatus::True) {
        match condition.r#type.as_str() {
            Job::COMPLETE | "Suspended" => return Ok(true),
            Job::FAILED => bail!("it has failed: {}", condition.message),
            _ => {}
        }
    }
    Ok(false)
}
