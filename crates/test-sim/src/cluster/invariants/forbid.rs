//! The jobs of a cron job with `concurrencyPolicy: Forbid` never overlap. The simulation has no other cron jobs.

use skep_api::Job;

use crate::cluster::history::Objects;

/// # Panics
/// If the job and another one of its cron job are both unfinished.
pub(in crate::cluster) fn observe(before: &Objects<Job>, job: &Job) {
    let Some(owner) = job.metadata.controller().filter(|_| job.end().is_none()) else {
        return;
    };
    let siblings = before
        .values()
        .filter(|other| other.metadata.controller() == Some(owner));
    for other in siblings.filter(|other| other.metadata.uid != job.metadata.uid) {
        assert!(
            other.end().is_some(),
            "jobs {} and {} overlap",
            other.metadata.name,
            job.metadata.name
        );
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{cron_job, job};

    use super::*;

    #[test]
    #[should_panic(expected = "jobs a and b overlap")]
    fn two_unfinished_jobs_are_noticed() {
        let owner = cron_job("report", "* * * * *").build();
        let [a, b] = ["a", "b"].map(|name| job(name).uid(name).owned_by(&owner).build());
        observe(&[("a".to_owned(), a)].into(), &b);
    }
}
