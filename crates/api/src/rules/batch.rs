//! The rules of the kinds of `batch`.

use crate::{
    CronJob, Job, default,
    errors::Errors,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

impl Rules for CronJob {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::job::cron_job(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::cron_job::check(self, root, errors);
    }
}

impl Rules for Job {
    const SELECTABLE: &'static [Selectable<Self>] =
        &[("status.successful", |job| job.status.succeeded.to_string().into())];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::job::job(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::job::check(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::job::update(old, self, &root.field("spec"), errors);
    }
}
