//! Property test: any document that admission accepts passes all of its consumers without a panic, in bounded time and memory.
//!
//! A seed chooses one of the `stories` and a [`Strategy`], in which its documents are changed along their schemas for as long as
//! admission accepts them. `SKEP_EXTREME_SEEDS=FROM..TO` runs other seeds than the first few.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod cluster;
mod mutate;
mod node;
mod proxy;
mod values;
mod watchdog;

use std::{fs, ops::Range, time::Duration};

use cluster::Cluster;
use mutate::{Mutator, Strategy};
use proxy::Proxy;
use serde_json::{Value, json};
use skep_api::{Kind, Object, yaml};
use skep_controllers::Settings;
use watchdog::Watchdog;

/// The documents of each story; a story's file name is its subject.
fn stories() -> Vec<Vec<Value>> {
    let directory = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/extremes/stories")).unwrap();
    let mut paths: Vec<_> = directory.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let read = |path| yaml::documents(&fs::read_to_string(path).unwrap()).unwrap();
    paths.iter().map(read).collect()
}

/// By default, each story once in each mood.
fn seeds(stories: usize) -> Range<usize> {
    let Ok(text) = std::env::var("SKEP_EXTREME_SEEDS") else {
        return 0..stories * Strategy::ALL.len();
    };
    let (from, to) = text.split_once("..").expect("SKEP_EXTREME_SEEDS is FROM..TO");
    from.parse().unwrap()..to.parse().unwrap()
}

/// A story that admission refuses would test nothing.
fn check_admitted(stories: &[Vec<Value>]) {
    for story in stories {
        let mut cluster = Cluster::new();
        for document in story {
            let object = cluster.admit(document);
            cluster.put(object.unwrap_or_else(|errors| panic!("{document}: {errors:?}")));
        }
    }
}

#[test]
fn no_admitted_document_stops_a_server_an_agent_or_the_proxy() {
    let stories = stories();
    let watchdog = Watchdog::start();
    let proxy = Proxy::new();
    check_admitted(&stories);
    for seed in seeds(stories.len()) {
        let strategy = Strategy::ALL[seed / stories.len() % Strategy::ALL.len()];
        watchdog.begin(format!("seed {seed} ({strategy:?})"));
        let mut documents = stories[seed % stories.len()].clone();
        // The kinds that no story has are made from their schemas alone.
        let kind = Kind::ALL[seed % Kind::ALL.len()];
        documents.push(
            json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": { "name": "any" } }),
        );
        play(
            documents,
            &mut Mutator::new(seed, strategy, seed < stories.len() * Strategy::ALL.len()),
            &watchdog,
            &proxy,
        );
    }
}

/// Creates the objects, updates them, and deletes them.
fn play(mut documents: Vec<Value>, mutator: &mut Mutator, watchdog: &Watchdog, proxy: &Proxy) {
    let mut cluster = Cluster::new();
    for is_update in [false, true] {
        let before = cluster.state.clone();
        let owners = documents.clone();
        for document in &mut documents {
            let next = mutate::with_next_image(document);
            if is_update && cluster.admit(&next).is_ok() {
                *document = next;
            }
            mutator.change(document, &owners, &|document| {
                watchdog.admitting(document);
                cluster.admit(document).is_ok()
            });
            if let Ok(object) = cluster.admit(document) {
                watchdog.admitted(document);
                cluster.put(object);
            }
        }
        if is_update {
            cluster.plan(&before);
        }
        for pause in [0, 30, 400 * 24 * 3600] {
            cluster.run(Duration::from_secs(pause));
        }
        cluster.render();
        node::plan_network(&cluster.state);
        node::specify_containers(&cluster.state);
        proxy.serve(&cluster.state);
    }
    cluster.what_if();
    let stated = documents
        .iter()
        .filter_map(|document| cluster.admit(document).ok());
    let stated: Vec<Object> = stated.collect();
    cluster.delete(&stated);
    cluster.run(Duration::ZERO);
}

#[test]
fn one_wide_cell_does_not_pad_all_lines_of_a_description() {
    let mut names: Vec<String> = (0..1000).map(|index| format!("V{index}")).collect();
    names.push("V".repeat(50_000));
    let env: Vec<Value> = names
        .iter()
        .map(|name| json!({ "name": name, "value": "1" }))
        .collect();
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "wide" },
        "spec": { "containers": [{ "name": "main", "image": "app", "env": env }] },
    });
    let pod = Object::from_value(pod).unwrap();
    let state = Cluster::new().state;
    let (_, description) =
        skep_observe_render::render(&Settings::default(), &state, &pod, skep_test_kit::start());
    assert!(description.len() < 100_000, "{} bytes", description.len());
}
