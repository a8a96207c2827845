//! Benchmark: a bundle of 20 images against `docker save` and `docker load`.

use std::{fs, path::Path, process::Command};

use skep_image_registry::Store;
use skep_tests::{
    Cluster, Engine, manifest,
    registry::{Registry, small_image},
    skep_binary,
};

use crate::{
    report::{Report, Row},
    rounds::{interleaved, timed},
};

const IMAGES: usize = 20;
/// Each image has this much machine code on a shared base.
const LAYER_BYTES: usize = 16 << 20;
const AIM: f64 = 0.7;
/// Where skep compresses or unpacks layers, and Docker does not.
const AIM_WITH_GZIP: f64 = 1.0;

pub(crate) fn run(report: &mut Report, rounds: usize) {
    let directory = tempfile::tempdir().expect("a directory");
    let registry = Registry::start();
    let directory = directory.path();
    eprintln!("bundle: {IMAGES} images of {} MiB", LAYER_BYTES >> 20);
    let names = tokio::runtime::Runtime::new()
        .expect("a runtime")
        .block_on(publish(directory, &registry));
    let engine = Engine::empty("bench", 31);
    let create = format!("$SKEP bundle create --no-programs --image {}", names.join(","));
    shell(
        directory,
        &engine,
        &format!("{create} -o a.bundle && docker load -i a.bundle"),
    );

    // A bundle is on the disk when its command ends, so the archive has to be as well.
    let writers = [
        format!("docker save -o a.tar {} && sync a.tar", names.join(" ")),
        format!("{create} --pull -o a.bundle"),
        format!("{create} -o b.bundle"),
    ];
    let [[save], [pulled], [exported]] =
        interleaved(rounds, &writers, |script| [shell(directory, &engine, script)]);
    let readers = [
        "docker load -i a.tar",
        "$SKEP bundle install b.bundle --key bundle.pub",
    ];
    let [load, install] = interleaved(rounds, &readers, |script| fill_and_run(directory, script));
    let delta = create_delta(directory, &engine, &create, &names[0], rounds);
    let megabytes = |name| directory.join(name).metadata().expect("the file").len() as f64 / 1e6;
    let mut add = |row: &str, figures, unit, aim| {
        report.add(Row::new(
            "bundle",
            format!("{IMAGES} images: {row}"),
            figures,
            unit,
            aim,
        ));
    };
    add(
        "create from a registry, against docker save",
        [pulled, save],
        "s",
        AIM,
    );
    add(
        "create from the engine, against docker save",
        [exported, save],
        "s",
        AIM_WITH_GZIP,
    );
    let row = "create a delta from the engine, one image changed, against docker save";
    add(row, [delta, save], "s", AIM);
    add(
        "file size, against docker save",
        ["b.bundle", "a.tar"].map(megabytes),
        "MB",
        AIM,
    );
    add(
        "install (not yet unpacked), against docker load",
        [install[0], load[0]],
        "s",
        AIM,
    );
    let row = "install and start a pod of each, against docker load and the same";
    add(row, [install[1], load[1]], "s", AIM_WITH_GZIP);
}

/// Adds a layer to one image; returns the seconds for a delta since `b.bundle`.
fn create_delta(directory: &Path, engine: &Engine, create: &str, image: &str, rounds: usize) -> f64 {
    let change = format!(
        "docker create --name next {image} && docker cp pods.yaml next:/ && docker commit next {image}"
    );
    shell(directory, engine, &change);
    let script = format!("{create} --since b.bundle -o delta.bundle");
    let [[seconds]] = interleaved(rounds, &[script], |script| [shell(directory, engine, script)]);
    seconds
}

/// Pushes the images, writes `pods.yaml`, and returns the names.
async fn publish(directory: &Path, registry: &Registry) -> Vec<String> {
    let store = Store::new(directory.join("store"));
    let code = fs::read(skep_binary()).expect("skep is built");
    let mut names = Vec::new();
    let mut pods = Vec::new();
    for number in 0..IMAGES {
        let payload: Vec<u8> = code
            .iter()
            .cycle()
            .skip(number << 20)
            .take(LAYER_BYTES)
            .copied()
            .collect();
        let name = format!("registry.internal/service-{number}:1");
        small_image(&store, &name, &payload).await;
        let name = registry.push(&store, &name.parse().expect("a valid name")).await;
        pods.push(manifest::pod(
            &format!("service-{number}"),
            &format!("{{name: main, image: '{name}'}}"),
            "",
        ));
        names.push(name.to_string());
    }
    fs::write(directory.join("pods.yaml"), pods.join("\n---\n")).expect("the manifests");
    names
}

/// On a new cluster with an empty engine: the seconds until the script has ended, and until all pods are ready.
fn fill_and_run(directory: &Path, script: &str) -> [f64; 2] {
    let cluster = Cluster::start_on(Engine::empty("bench", 32));
    fs::copy(cluster.path("config"), directory.join("config")).expect("the config");
    let filled = shell(directory, &cluster.engine, script);
    let start = "$SKEP apply -f pods.yaml && $SKEP wait --for=condition=Ready pods --all --timeout=10m";
    [filled, filled + shell(directory, &cluster.engine, start)]
}

/// The seconds that a script takes.
fn shell(directory: &Path, engine: &Engine, script: &str) -> f64 {
    let mut command = Command::new("sh");
    command
        .args(["-c", script])
        .current_dir(directory)
        .env("DOCKER_HOST", engine.host());
    command
        .env("SKEP", skep_binary().canonicalize().expect("skep is built"))
        .env("SKEP_CONFIG", "config");
    timed(|| {
        let output = command.output().expect("a shell");
        assert!(output.status.success(), "{script}: {output:?}");
    })
}
