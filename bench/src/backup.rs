//! Benchmark: scheduled backups of a claim in use, beside restic on the volume's directory. Both write to a directory on the same disk.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
    process::Command,
};

use skep_tests::{Cluster, SLEEPER, manifest, words};

use crate::{
    report::{Report, Row},
    rounds::{median, timed},
};

const FILE_BYTES: u64 = 10_000_000;

const OBJECTS: &str = "
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: SIZE}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: backup, namespace: kube-system}, stringData: {RESTIC_PASSWORD: bench}}
---
apiVersion: skep.io/v1
kind: BackupSchedule
metadata: {name: bench}
spec: {schedule: '@daily', suspend: true, repository: DIRECTORY, secretName: backup, fullEveryDays: 7, keep: {last: 1000}}
";

/// Before each round, 1 % of the files are replaced.
pub(crate) fn run(report: &mut Report, rounds: usize, files: usize) {
    let cluster = Cluster::start();
    let own = cluster.path("skep-repository");
    let peer = cluster.path("restic-repository");
    fs::create_dir(&own).expect("a writable directory");
    let objects = OBJECTS.replace("SIZE", &(files as u64 * FILE_BYTES * 2).to_string());
    cluster.apply(&objects.replace("DIRECTORY", &own.display().to_string()));
    cluster.apply(&manifest::pod(
        "user",
        &format!("{{name: main, image: '{SLEEPER}', volumeMounts: [{{name: data, mountPath: /data}}]}}"),
        "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]",
    ));
    cluster.ok(&words("wait pod/user --for=condition=Ready --timeout=2m"));
    let volume = cluster.ok(&words("get pvc data -o jsonpath={.spec.volumeName}"));
    let data = cluster
        .path("data/agent/volumes")
        .join(volume.trim())
        .join("data");
    let restic = |args: &str| timed(|| restic(&peer, &data, args));
    let skep = || timed(|| cluster.ok(&words("backup now bench")));
    let upkeep = || restic("check --read-data-subset=10%") + restic("forget --keep-last=1000 --prune");

    write_files(&data, files);
    let first = [skep(), restic("init") + restic("backup .") + upkeep()];
    let mut samples: [Vec<f64>; 3] = Default::default();
    for _ in 0..rounds {
        write_files(&data, files.div_ceil(100));
        let seconds = skep();
        let sent = cluster.object("backupschedule/bench")["status"]["lastSuccess"]["bytes"].as_f64();
        let figures = [seconds, restic("backup .") + upkeep(), sent.expect("a size")];
        samples
            .iter_mut()
            .zip(figures)
            .for_each(|(all, one)| all.push(one));
    }
    let [ours, job, sent] = samples.map(|mut all| median(&mut all));
    let megabytes = (files as u64 * FILE_BYTES) as f64 / 1e6;
    let job_name = "restic backup, check and forget";
    for (row, figures, unit, aim) in [
        (
            format!("first of {megabytes} MB, against {job_name}"),
            first,
            "s",
            1.1,
        ),
        (format!("1 % changed, against {job_name}"), [ours, job], "s", 1.3),
        (
            "sent to the server, against the volume's size".to_owned(),
            [sent / 1e6, megabytes],
            "MB",
            0.03,
        ),
    ] {
        report.add(Row::new("backup", row, figures, unit, aim));
    }
}

/// Writes the first files anew, and flushes them so that no contender has to.
fn write_files(data: &Path, count: usize) {
    for number in 0..count {
        let mut random = File::open("/dev/urandom").expect("Linux").take(FILE_BYTES);
        let mut file = File::create(data.join(number.to_string())).expect("a writable volume");
        io::copy(&mut random, &mut file).expect("room on the disk");
        file.sync_all().expect("a sound disk");
    }
}

fn restic(repository: &Path, data: &Path, args: &str) {
    let output = Command::new("restic")
        .args(words(args))
        .env("RESTIC_PASSWORD", "bench")
        .env("RESTIC_REPOSITORY", repository)
        .env("RESTIC_CACHE_DIR", repository.with_extension("cache"))
        .current_dir(data)
        .output();
    assert!(
        output.as_ref().is_ok_and(|output| output.status.success()),
        "{output:?}"
    );
}
