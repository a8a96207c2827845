//! Backward compatibility with releases: their commands, flags and clients still work.
#![cfg(target_arch = "x86_64")]

use std::{collections::BTreeMap, fs, path::Path, process::Command};

use skep_tests::{Cluster, manifest, released};

/// Every command of the release with its flags, from its own help.
fn commands(program: &Path, path: &[String], found: &mut Vec<(Vec<String>, Vec<Flag>)>) {
    let help = Command::new(program).args(path).arg("--help").output();
    let help = String::from_utf8(help.expect("the release runs").stdout).expect("text");
    let mut flags = Vec::new();
    let mut inner = Vec::new();
    let mut section = "";
    for line in help.lines() {
        if !line.starts_with(' ') {
            section = line;
            continue;
        }
        if section.starts_with("Example") {
            continue;
        }
        if section.ends_with("ptions:") {
            flags.extend(Flag::read(line));
        }
        let word = line.strip_prefix("  ").and_then(|line| line.split(' ').next());
        let is_list = section.ends_with("ommands:") || (path.is_empty() && !section.ends_with("ptions:"));
        if let Some(word) = word.filter(|word| is_list && !word.is_empty() && *word != "help") {
            inner.push([path, &[word.to_owned()]].concat());
        }
    }
    found.push((path.to_vec(), flags));
    for path in inner {
        commands(program, &path, found);
    }
}

#[derive(Debug, PartialEq)]
struct Flag {
    names: Vec<String>,
    takes_value: bool,
}

impl Flag {
    /// From a line such as `  -n, --namespace <NAME>  The namespace to work in`.
    fn read(line: &str) -> Option<Self> {
        let line = line.trim_start();
        let spelling = line
            .split("  ")
            .next()
            .filter(|spelling| spelling.starts_with('-'))?;
        let words = spelling
            .split([' ', ',', '=', '['])
            .filter(|word| word.starts_with('-'));
        Some(Self {
            names: words.map(str::to_owned).collect(),
            takes_value: spelling.contains('<') && !spelling.contains("[="),
        })
    }
}

#[test]
fn every_command_and_flag_of_a_release_is_still_accepted() {
    let mut all = Vec::new();
    commands(&released::program(1), &[], &mut all);
    let flags: usize = all.iter().map(|(_, flags)| flags.len()).sum();
    assert!(
        all.len() > 70 && flags > 300,
        "{} commands, {flags} flags",
        all.len()
    );
    let today = released::under_test();
    let mut present = Vec::new();
    commands(&today, &[], &mut present);
    let present: BTreeMap<_, _> = present.into_iter().collect();
    let mut faults = Vec::new();
    for (path, flags) in &all {
        let Some(known) = present.get(path) else {
            faults.push(format!("skep {} is gone", path.join(" ")));
            continue;
        };
        // Flags that help no longer shows may still be accepted.
        for flag in flags.iter().filter(|flag| !known.contains(flag)) {
            for name in &flag.names {
                let value = flag.takes_value.then_some("1");
                let tried = Command::new(&today)
                    .args(path)
                    .arg(name)
                    .args(value)
                    .arg("--help")
                    .output();
                let tried = tried.expect("skep is built");
                let stderr = String::from_utf8_lossy(&tried.stderr);
                if !tried.status.success() && !stderr.contains("invalid value") {
                    faults.push(format!("skep {} {name}: {stderr}", path.join(" ")));
                }
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn the_client_of_a_release_works_with_todays_servers() {
    let mut cluster = Cluster::start();
    cluster.set_program(Some(&released::program(1)));
    cluster.apply(&manifest::web("web", 1, ""));
    let manifest = cluster.path("web.yaml");
    fs::write(&manifest, manifest::web("web", 2, "")).expect("the directory takes files");
    let manifest = manifest.display().to_string();
    let node = cluster.node().to_owned();
    let calls: &[&[&str]] = &[
        &["diff", "-f", &manifest],
        &["plan", "-f", &manifest],
        &["apply", "-f", &manifest],
        &["rollout", "status", "deployment/web", "--timeout=60s"],
        &["get", "all", "-A", "-o", "wide"],
        &["get", "pods", "-o", "yaml"],
        &["describe", "deployment", "web"],
        &["exec", "deployment/web", "--", "true"],
        &["logs", "deployment/web"],
        &["create", "configmap", "settings", "--from-literal=a=b"],
        &["label", "configmap", "settings", "tier=gold"],
        &[
            "patch",
            "configmap",
            "settings",
            "-p",
            "{\"data\": {\"a\": \"c\"}}",
        ],
        &["set", "env", "deployment/web", "A=B"],
        &["rollout", "status", "deployment/web", "--timeout=60s"],
        &["rollout", "undo", "deployment/web"],
        &["events"],
        &["explain", "pod.spec", "--recursive"],
        &["api-resources"],
        &["cluster-info"],
        &["version"],
        &["cordon", &node],
        &["uncordon", &node],
        &["delete", "deployment/web", "configmap/settings"],
    ];
    for call in calls {
        let outcome = cluster.skep(call);
        // `diff` exits with 1 if there are differences.
        let fine = outcome.code == 0 || (call[0] == "diff" && outcome.code == 1 && outcome.stderr.is_empty());
        assert!(fine, "skep {call:?}: {outcome:?}");
    }
}
