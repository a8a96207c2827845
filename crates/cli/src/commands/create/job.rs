//! `skep create job` and `skep create cronjob`.

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use skep_api::{CronJob, Kind, OwnerReference};
use skep_client::{Context, ResourceId, live};

use super::deployment::container_name;

/// Job annotation: the job was started by hand.
const INSTANTIATE: &str = "cronjob.kubernetes.io/instantiate";

/// Arguments of `skep create job`.
#[derive(Args, Clone, Debug, Default)]
#[command(after_help = "\
Examples:
  skep create job sum --image=busybox -- expr 1 + 2
  skep create job backup-now --from=cronjob/backup")]
pub(super) struct JobArgs {
    /// Name of the job
    name: String,
    /// Image
    #[arg(long, value_name = "IMAGE", required_unless_present = "from")]
    image: Option<String>,
    /// Cron job to take everything from
    #[arg(long, value_name = "cronjob/NAME", conflicts_with_all = ["image", "command"])]
    from: Option<String>,
    /// Command to run instead of the image's default
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// Arguments of `skep create cronjob`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  skep create cronjob backup --image=backup:1 --schedule='30 4 * * *' --time-zone=Europe/Berlin
  skep create cronjob tick --image=busybox --schedule=@hourly -- date")]
pub(super) struct CronJobArgs {
    /// Name of the cron job
    name: String,
    /// Image
    #[arg(long, value_name = "IMAGE")]
    image: String,
    /// When jobs start: minute, hour, day, month and weekday, or @daily and the like
    #[arg(long, value_name = "SCHEDULE")]
    schedule: String,
    /// Time zone of the schedule, such as Europe/Berlin; UTC unless given
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Whether a container is restarted after a failure, or another pod is started
    #[arg(long, value_name = "POLICY", default_value = "OnFailure")]
    restart: Restart,
    /// Command to run instead of the image's default
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// Restart policies of pods that end.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Restart {
    #[value(name = "OnFailure")]
    OnFailure,
    #[value(name = "Never")]
    Never,
}

impl JobArgs {
    /// The job.
    ///
    /// # Errors
    /// If `--from` names no cron job, or it cannot be read.
    pub(super) async fn document(&self, ctx: &Context) -> anyhow::Result<Value> {
        if let Some(from) = &self.from {
            return self.instance(&cron_job(ctx, from).await?);
        }
        let image = self.image.as_deref().unwrap_or_default();
        Ok(json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": { "name": self.name },
            "spec": { "template": template(image, &self.command, Restart::Never) },
        }))
    }

    /// A job as the cron job would start it.
    fn instance(&self, cron_job: &CronJob) -> anyhow::Result<Value> {
        let template = &cron_job.spec.job_template;
        let mut annotations = template.metadata.annotations.clone();
        annotations.insert(INSTANTIATE.to_owned(), "manual".to_owned());
        let owner = OwnerReference::controller_of(Kind::CronJob, &cron_job.metadata);
        Ok(json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {
                "name": self.name,
                "labels": template.metadata.labels,
                "annotations": annotations,
                "ownerReferences": [serde_json::to_value(owner)?],
            },
            "spec": serde_json::to_value(&template.spec)?,
        }))
    }
}

async fn cron_job(ctx: &Context, from: &str) -> anyhow::Result<CronJob> {
    let named = from.split_once('/').filter(|(_, name)| !name.is_empty());
    let Some((_, name)) = named.filter(|(kind, _)| Kind::from_alias(kind) == Some(Kind::CronJob)) else {
        bail!("--from: `{from}` must name a cron job, such as cronjob/backup");
    };
    live::get_as(ctx, &ResourceId::new(Kind::CronJob, ctx.namespace(), name)).await
}

impl CronJobArgs {
    /// The cron job.
    pub(super) fn document(&self) -> Value {
        let template = template(&self.image, &self.command, self.restart);
        let mut document = json!({
            "apiVersion": "batch/v1",
            "kind": "CronJob",
            "metadata": { "name": self.name },
            "spec": { "schedule": self.schedule, "jobTemplate": { "spec": { "template": template } } },
        });
        if let Some(zone) = &self.time_zone {
            document["spec"]["timeZone"] = zone.as_str().into();
        }
        document
    }
}

fn template(image: &str, command: &[String], restart: Restart) -> Value {
    let mut container = json!({ "name": container_name(image), "image": image });
    if !command.is_empty() {
        container["command"] = json!(command);
    }
    json!({ "spec": { "restartPolicy": format!("{restart:?}"), "containers": [container] } })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_api::admit::{Validation, decode};
    use skep_test_kit::cron_job;

    use super::*;
    use crate::output::yaml;

    #[test]
    fn a_cron_job_is_made_of_flags() {
        let args = CronJobArgs {
            name: "tick".into(),
            image: "registry:5000/busybox:1".into(),
            schedule: "@hourly".into(),
            time_zone: Some("Europe/Berlin".into()),
            restart: Restart::OnFailure,
            command: vec!["date".into()],
        };
        expect![[r#"
            apiVersion: batch/v1
            kind: CronJob
            metadata:
              name: tick
            spec:
              jobTemplate:
                spec:
                  template:
                    spec:
                      containers:
                      - command:
                        - date
                        image: registry:5000/busybox:1
                        name: busybox
                      restartPolicy: OnFailure
              schedule: "@hourly"
              timeZone: Europe/Berlin
        "#]]
        .assert_eq(&yaml(&args.document()).unwrap());
        assert!(decode(args.document(), Validation::Strict).is_ok());
    }

    #[test]
    fn a_job_started_by_hand_belongs_to_its_cron_job() {
        let cron_job = cron_job("backup", "@daily").image("backup:1").build();
        let args = JobArgs {
            name: "now".into(),
            ..JobArgs::default()
        };
        let document = args.instance(&cron_job).unwrap();
        let decoded = decode(document, Validation::Strict).unwrap().object;
        let owner = decoded.meta().controller().unwrap();
        assert_eq!((owner.kind.as_str(), owner.name.as_str()), ("CronJob", "backup"));
        assert_eq!(decoded.meta().annotations[INSTANTIATE], "manual");
    }
}
