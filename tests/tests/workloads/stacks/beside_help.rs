//! Each verb and flag in the help of Docker Compose is one of `skep stack` under the same names, or is refused by its name.

use std::process::Command;

use skep_tests::{Outcome, skep_binary};

use super::project::COMPOSE;

/// skep has these with Compose's meaning, though the verb's own options do not list them so.
const UNLISTED: [&str; 8] = [
    "down -v",
    "down --remove-orphans",
    "kill -s",
    "logs -n",
    "logs --no-color",
    "up --no-color",
    "run -i",
    "run --interactive",
];

/// skep has flags of these names with another meaning.
const FALSE_FRIENDS: [&str; 2] = ["--timeout", "--output"];

fn compose_help(verb: &[&str]) -> String {
    Outcome::from(Command::new(COMPOSE).args(verb).arg("--help").output().unwrap()).stdout
}

/// With `--help` at its end, a line is parsed and not run.
fn skep_help(words: &[&str]) -> Outcome {
    Command::new(skep_binary())
        .arg("stack")
        .args(words)
        .arg("--help")
        .output()
        .unwrap()
        .into()
}

/// The spellings of each flag, such as `-t, --timeout`, and whether it takes a value.
fn flags(help: &str) -> impl Iterator<Item = (&str, bool)> {
    let lines = help
        .lines()
        .filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    lines.map(|line| {
        let syntax = line.trim().split("  ").next().unwrap();
        match syntax.rsplit_once(' ').filter(|(_, last)| !last.starts_with('-')) {
            Some((names, _)) => (names, true),
            None => (syntax, false),
        }
    })
}

/// The flags that are neither refused nor the same.
fn mistaken(verb: &[&str]) -> Vec<String> {
    let help = skep_help(verb).stdout;
    let own = help.split("Global options").next().unwrap();
    let mut mistaken = Vec::new();
    for (names, takes_value) in flags(&compose_help(verb)) {
        for name in names.split(", ") {
            let mut words = [verb, &[name]].concat();
            let typed = words.join(" ");
            words.extend(takes_value.then_some("1"));
            let answer = skep_help(&words).stderr;
            let spelling = if name.starts_with("--") { name } else { names };
            let is_listed = [' ', '[', ']', '\n']
                .iter()
                .any(|end| own.contains(&format!("{spelling}{end}")));
            let is_same = (is_listed || UNLISTED.contains(&typed.as_str()))
                && !answer.contains("unexpected argument")
                && !FALSE_FRIENDS.iter().any(|friend| names.ends_with(friend));
            if !is_same && !answer.contains(&format!("Compose's `{typed}` is not supported: ")) {
                mistaken.push(typed);
            }
        }
    }
    mistaken
}

#[test]
fn no_verb_or_flag_of_compose_is_taken_for_something_else() {
    let help = compose_help(&[]);
    let listed = help.split_once("Commands:").unwrap().1.lines();
    let verbs = Vec::from_iter(listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next()));
    assert!(verbs.len() > 30 && flags(&help).count() > 10, "{help}");
    let mut wrong = mistaken(&[]);
    for verb in verbs {
        let answer = skep_help(&[verb]);
        if answer.code == 0 {
            wrong.extend(mistaken(&[verb]));
        } else if !answer
            .stderr
            .contains(&format!("Compose's `{verb}` is not supported: "))
        {
            wrong.push(verb.to_owned());
        }
    }
    assert_eq!(wrong, [""; 0]);
}
