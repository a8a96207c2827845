//! Backward compatibility with releases: their commands, flags and clients still work.
#![cfg(target_arch = "x86_64")]

use std::{collections::BTreeMap, env, fmt, fs, path::Path, process::Command};

use skep_tests::{Cluster, manifest, released};

/// The words of each command, with its flags.
type Commands = Vec<(Vec<String>, Vec<Flag>)>;

/// Every command of the release with its flags, from its own help.
fn commands(program: &Path, path: &[String], found: &mut Commands) {
    let has_short_help = path.is_empty() || path == ["up"];
    let words = ["--help"].into_iter().chain(has_short_help.then_some("all"));
    let help = Command::new(program).args(path).args(words).output();
    let help = String::from_utf8(help.expect("the release runs").stdout).expect("text");
    let mut flags = Vec::new();
    let mut inner = Vec::new();
    let mut section = "";
    for line in help.lines().filter(|line| !line.is_empty()) {
        if !line.starts_with(' ') {
            section = line;
            continue;
        }
        if section.starts_with("Example") {
            continue;
        }
        // Flags stand under any heading. Their descriptions are indented further.
        if !line.starts_with("       ") {
            flags.extend(Flag::read(line));
        }
        let word = line.strip_prefix("  ").and_then(|line| line.split(' ').next());
        let is_list = section.ends_with("ommands:") || (path.is_empty() && !section.ends_with("ptions:"));
        if let Some(word) = word.filter(|word| is_list && !word.is_empty() && *word != "help") {
            let names = [word].into_iter().chain(aliases(line));
            inner.extend(names.map(|name| [path, &[name.to_owned()]].concat()));
        }
    }
    found.push((path.to_vec(), flags));
    for path in inner {
        commands(program, &path, found);
    }
}

/// From a line that ends with `[alias: list]` or `[aliases: remove, delete]`.
fn aliases(line: &str) -> impl Iterator<Item = &str> {
    let list = line
        .split_once("[alias")
        .and_then(|(_, rest)| rest.split_once(": ")?.1.strip_suffix(']'));
    list.into_iter().flat_map(|list| list.split(", "))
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
            takes_value: spelling.contains('<') && !spelling.contains("[=<"),
        })
    }
}

/// As in `commands.txt`: `-n,--namespace=` takes a value.
impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.takes_value { "=" } else { "" };
        write!(f, "{}{mark}", self.names.join(","))
    }
}

/// The commands of a release whose program is not stored. `RECORD_COMMANDS=PROGRAM` writes them first.
fn recorded(release: &str) -> Commands {
    let path = released::file(release, "commands.txt");
    if let Some(program) = env::var_os("RECORD_COMMANDS") {
        let mut all = Vec::new();
        commands(program.as_ref(), &[], &mut all);
        let line = |(words, flags): &(Vec<String>, Vec<Flag>)| {
            let words = words.iter().cloned().chain(flags.iter().map(Flag::to_string));
            Vec::from_iter(["skep".to_owned()].into_iter().chain(words)).join(" ") + "\n"
        };
        fs::write(&path, String::from_iter(all.iter().map(line))).expect("a writable checkout");
    }
    let text = fs::read_to_string(path).expect("the release's commands");
    let command = |line: &str| {
        let (flags, words): (Vec<_>, Vec<_>) =
            line.split(' ').skip(1).partition(|word| word.starts_with('-'));
        let flags = flags.into_iter().map(|flag| Flag {
            names: flag.trim_end_matches('=').split(',').map(str::to_owned).collect(),
            takes_value: flag.ends_with('='),
        });
        (words.into_iter().map(str::to_owned).collect(), flags.collect())
    };
    text.lines().map(command).collect()
}

fn count_flags(all: &Commands) -> usize {
    all.iter().map(|(_, flags)| flags.len()).sum()
}

#[test]
fn every_command_and_flag_of_a_release_is_still_accepted() {
    let mut all = Vec::new();
    commands(&released::program(1), &[], &mut all);
    assert!(all.len() > 70 && count_flags(&all) > 300, "{all:?}");
    let mut of_1_0_0 = recorded("1.0.0");
    assert!(
        of_1_0_0.len() == 260 && count_flags(&of_1_0_0) > 3000,
        "{of_1_0_0:?}"
    );
    // Help hides this flag, but units have it, and a launcher passes it on to the next program.
    for (_, flags) in of_1_0_0
        .iter_mut()
        .filter(|(words, _)| matches!(&*words.join(" "), "up" | "server" | "agent"))
    {
        flags.extend(Flag::read("--sealed-keys"));
    }
    all.extend(of_1_0_0);
    let today = released::under_test();
    let mut present = Vec::new();
    commands(&today, &[], &mut present);
    // An alias of `zone`, which help does not list.
    commands(&today, &["site".to_owned()], &mut present);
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
