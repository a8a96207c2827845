//! Checks the dependencies between crates and between the modules of the daemons, and that
//! pure crates use no clocks, async code or randomness.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;

/// The families of crates, from the top. A crate depends only on its own family and those after it.
///
/// A word stands for the crate of that name, and for all whose name begins with it and a hyphen.
const FAMILIES: &[&str] = &[
    "test tests bench",
    "skep",
    "cli",
    "server",
    "agent",
    "deploy client",
    "observe",
    "simulator controllers scheduler admission access",
    "net",
    "volume",
    "image upgrade",
    "pki grpc proto",
    "store state cel api",
    "http jsonpath sys",
];

/// Crates that the first must not reach, although their rank allows it: the daemons and the client talk through the API alone.
const APART: [(&str, &str); 3] = [
    ("cli", "server agent agent-node net-daemon net-ingress"),
    ("server", "agent agent-node client"),
    ("agent", "client store controllers"),
];

/// The server's modules by level, from the top. A module imports only those after it.
const SERVER: &[&str] = &[
    "run offline seal",
    "listeners dashboard hooks rest grpc metrics",
    "tasks",
    "verdict agent_sessions telemetry alerts write dynamic_admission image_policy pod_security images usage history read outbound streams agent_registry network",
    "authorize login join members format membership identity shared_settings peers",
    "client_process replica config audit clock stamp scale shares blocking failure error",
];

/// The agent's modules by level, from the top.
const AGENT: &[&str] = &[
    "run",
    "upgrade reset session local shutdown",
    "pods status eviction usage log_shipping alerts streams images network devices engine membership",
    "lock error",
];

/// Crates without side effects: the same input gives the same output.
const PURE: [&str; 19] = [
    "access",
    "admission",
    "admission-pod-security",
    "api",
    "cel",
    "controllers",
    "deploy-compose",
    "deploy-plan",
    "deploy-pull-plan",
    "jsonpath",
    "net-gateway",
    "net-plan",
    "observe-alerts",
    "observe-metrics",
    "observe-verdict",
    "proto",
    "scheduler",
    "state",
    "volume-replication",
];

const IMPURE_DEPENDENCIES: [&str; 7] = [
    "tokio",
    "rand",
    "uuid",
    "futures",
    "async-trait",
    "bollard",
    "nix",
];

const IMPURE_WORDS: [&str; 9] = [
    "Instant::now",
    "SystemTime::now",
    "Timestamp::now",
    "ZonedDateTime::now",
    "async fn",
    "std::fs",
    "std::net::Tcp",
    "std::thread",
    "std::env",
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the workspace's root")
        .to_owned()
}

/// The index of a crate's family.
fn rank(name: &str) -> usize {
    let prefix = name.split('-').next().unwrap_or_default();
    let found = FAMILIES
        .iter()
        .position(|family| family.split(' ').any(|word| word == prefix));
    found.unwrap_or_else(|| panic!("{name} has no family: begin its name with a word of FAMILIES"))
}

/// The dependencies between skep's own crates, without dev-dependencies.
fn dependencies() -> BTreeMap<String, BTreeSet<String>> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps", "--offline"])
        .current_dir(root())
        .output()
        .expect("cargo runs");
    assert!(
        output.status.success(),
        "cargo metadata: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("cargo writes JSON");
    let packages = metadata["packages"].as_array().expect("packages");
    packages
        .iter()
        .filter_map(|package| Some((own_name(package)?, normal_dependencies(package))))
        .collect()
}

/// A package's name without `skep-`; `None` for the package of another project.
fn own_name(package: &Value) -> Option<String> {
    let name = package["name"].as_str().expect("a name");
    name.starts_with("skep")
        .then(|| name.trim_start_matches("skep-").to_owned())
}

fn normal_dependencies(package: &Value) -> BTreeSet<String> {
    let all = package["dependencies"].as_array().expect("dependencies");
    all.iter()
        .filter(|dependency| dependency["kind"].is_null())
        .filter_map(own_name)
        .collect()
}

fn sources(dir: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// A file's code, without comments and without the tests at its end.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).expect("a readable source");
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect::<Vec<_>>()
        .join("\n")
}

fn identifier(text: &str) -> &str {
    let text = text.trim_start();
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
        .next()
        .unwrap_or_default()
}

/// The first segments of the paths after each `prefix`: `a` and `b` for `crate::{a::{x, y}, b}`.
fn first_segments<'a>(code: &'a str, prefix: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for rest in code.split(prefix).skip(1) {
        found.push(identifier(rest));
        let mut depth = 0;
        for (at, c) in rest.char_indices().take_while(|_| rest.starts_with('{')) {
            depth += i32::from(c == '{') - i32::from(c == '}');
            match (c, depth) {
                (_, 0) => break,
                ('{' | ',', 1) => found.push(identifier(&rest[at + 1..])),
                _ => {}
            }
        }
    }
    found.retain(|name| !name.is_empty());
    found
}

/// The imports between the top-level modules of a crate that do not follow the order, and the modules that it lacks.
fn against_the_order(name: &str, levels: &[&str]) -> BTreeSet<String> {
    let order: Vec<_> = levels.iter().flat_map(|level| level.split(' ')).collect();
    let place = |module: &str| order.iter().position(|listed| *listed == module);
    let directory = root().join("crates").join(name).join("src");
    let lib = code(&directory.join("lib.rs"));
    // `crate::Item` stands for the module that `lib.rs` exports it from.
    let exporter = |item: &str| {
        let mut exports = lib
            .split("pub use ")
            .skip(1)
            .filter_map(|rest| rest.split(';').next());
        let names_it = |export: &&str| {
            export
                .split([' ', '\n', ':', ',', '{', '}'])
                .any(|word| word == item)
        };
        exports.find(names_it).map(identifier)
    };
    let mut files = Vec::new();
    let mut wrong = BTreeSet::new();
    sources(&directory, &mut files);
    for file in files {
        let path = file
            .strip_prefix(&directory)
            .expect("it is in the directory")
            .with_extension("");
        let path = path.to_str().expect("an ASCII path");
        let modules: Vec<_> = path.split('/').filter(|part| *part != "mod").collect();
        if matches!(modules[0], "lib" | "testing") || modules.iter().any(|module| module.ends_with("tests")) {
            continue;
        }
        let Some(own) = place(modules[0]) else {
            wrong.insert(format!("{} has no place in the order", modules[0]));
            continue;
        };
        let code = code(&file).replace(&"super::".repeat(modules.len()), "crate::");
        for used in first_segments(&code, "crate::") {
            let module = place(used).or_else(|| place(exporter(used)?));
            if module.is_some_and(|module| module < own) {
                wrong.insert(format!("{path} imports {used}"));
            }
        }
    }
    wrong
}

#[test]
fn crates_depend_only_on_their_own_family_and_those_below() {
    let mut wrong = Vec::new();
    for (name, uses) in dependencies() {
        let own = rank(&name);
        wrong.extend(
            uses.iter()
                .filter(|used| rank(used) < own)
                .map(|used| format!("{name} uses {used}")),
        );
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_daemons_and_the_client_do_not_import_each_other() {
    let graph = dependencies();
    for (name, forbidden) in APART {
        let mut reached = BTreeSet::new();
        let mut pending = vec![name];
        while let Some(next) = pending.pop() {
            pending.extend(
                graph[next]
                    .iter()
                    .map(String::as_str)
                    .filter(|used| reached.insert(*used)),
            );
        }
        for other in forbidden.split(' ') {
            assert!(graph.contains_key(other), "there is no crate {other}");
            assert!(!reached.contains(other), "{name} depends on {other}");
        }
    }
}

#[test]
fn the_table_of_the_architecture_lists_each_crate_by_rank() {
    let page = fs::read_to_string(root().join("docs/develop/architecture.md")).unwrap();
    let rows = page
        .lines()
        .skip_while(|line| !line.starts_with('|'))
        .take_while(|line| line.starts_with('|'));
    let cells = rows.skip(1).filter_map(|row| row.split('|').nth(2));
    let listed = Vec::from_iter(cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)));
    assert!(listed.is_sorted_by_key(|name| rank(name)), "{listed:?}");
    let crates = fs::read_dir(root().join("crates")).unwrap();
    let names = BTreeSet::from_iter(crates.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
    assert_eq!(BTreeSet::from_iter(listed.into_iter().map(str::to_owned)), names);
}

#[test]
fn the_modules_of_the_daemons_import_only_downwards() {
    assert_eq!(against_the_order("server", SERVER), BTreeSet::new());
    assert_eq!(against_the_order("agent", AGENT), BTreeSet::new());
}

#[test]
fn an_import_upwards_is_found() {
    let mut levels = SERVER.to_vec();
    levels.swap(0, 2);
    let wrong = against_the_order("server", &levels);
    assert!(wrong.contains("run/handles imports tasks"), "{wrong:#?}");
}

#[test]
fn pure_crates_depend_on_nothing_impure_however_indirectly() {
    let output = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--offline",
            "--edges",
            "normal,no-proc-macro",
            "--prefix",
            "none",
        ])
        // The `cel` crate always links this parser, and skep uses its other one.
        .args(["--prune", "antlr4rust"])
        .args(PURE.map(|name| format!("--package=skep-{name}")))
        .current_dir(root())
        .output()
        .expect("cargo runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let tree = String::from_utf8_lossy(&output.stdout);
    let used: BTreeSet<_> = tree.lines().filter_map(|line| line.split(' ').next()).collect();
    assert!(used.contains("serde"), "{tree}");
    let impure: Vec<_> = IMPURE_DEPENDENCIES
        .iter()
        .filter(|name| used.contains(*name))
        .collect();
    assert!(
        impure.is_empty(),
        "`cargo tree --invert NAME` shows who brings in {impure:?}"
    );
}

#[test]
fn pure_crates_hold_no_clock_no_async_and_no_input_or_output() {
    let mut wrong = Vec::new();
    for name in PURE {
        let mut files = Vec::new();
        sources(&root().join("crates").join(name).join("src"), &mut files);
        assert!(!files.is_empty(), "no sources of {name}");
        for file in files {
            let text = fs::read_to_string(&file).expect("a readable source");
            let words = IMPURE_WORDS.iter().filter(|word| text.contains(**word));
            wrong.extend(words.map(|word| format!("{}: {word}", file.display())));
        }
    }
    assert!(
        wrong.is_empty(),
        "pure crates get what they need as arguments: {wrong:#?}"
    );
}

/// Names below `skep.io` that are no marks: API versions, drivers, controllers, classes, types of Secrets, images, and keys in
/// kubeconfigs, audit events and a user's `extra`.
const NO_MARKS: &str = "v1 local nfs docker replicated ingress gateway ca join-token revoked sealing-keys release values \
    holder receiver up fleet subject groups-omitted load-balancer";

#[test]
fn code_names_marks_only_by_the_table() {
    let mut files = Vec::new();
    for member in fs::read_dir(root().join("crates")).expect("the crates") {
        sources(&member.expect("an entry").path().join("src"), &mut files);
    }
    let is_name = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let mut wrong = Vec::new();
    for file in &files {
        let path = file
            .strip_prefix(root())
            .expect("it is in the workspace")
            .to_string_lossy();
        if path.starts_with("crates/api/src/marks/") || path.contains("test") || path.contains("fixture") {
            continue;
        }
        // A literal that is only a key; messages may quote one.
        for literal in code(file).split('"') {
            let Some((domain, name)) = literal.split_once("skep.io/") else {
                continue;
            };
            let is_key = domain.split('.').all(is_name) && is_name(name) && !name.is_empty();
            if is_key && !NO_MARKS.split(' ').any(|other| other == name) {
                wrong.push(format!("{path}: {literal}"));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "declare these in skep_api::marks, and use the constant: {wrong:#?}"
    );
}

#[test]
fn each_task_of_a_daemon_states_its_evidence() {
    let page = fs::read_to_string(root().join("docs/develop/evidence.md")).expect("the page");
    let (of_agent, of_server) = page.split_once("## Server").expect("two sections");
    for (section, file, call) in [
        (of_agent, "crates/agent/src/run/tasks.rs", "spawn("),
        (of_server, "crates/server/src/run/server.rs", "spawn(part("),
    ] {
        let rows = section.lines().filter_map(|line| line.split('|').nth(1));
        let stated = BTreeSet::from_iter(rows.flat_map(|cell| cell.split('`').skip(1).step_by(2)));
        let code = code(&root().join(file));
        let names = code.split(call).skip(1).filter_map(|arguments| {
            let name = arguments.trim_start().trim_start_matches("tasks,").trim_start();
            name.strip_prefix('"')?.split('"').next()
        });
        assert_eq!(
            BTreeSet::from_iter(names),
            stated,
            "{file}, and docs/develop/evidence.md"
        );
    }
}
