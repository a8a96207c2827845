//! Reads the steps out of a page of the manual. `docs/develop/manual.md` has the notation.

/// Verbs of skep and kubectl that change nothing in the cluster's objects.
const READING_VERBS: &str = "get describe status logs top exec ps list ls events history can-reach why";
const READING_PROGRAMS: &str = "curl wget cat dig";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The following steps run on this machine.
    SwitchTo(u8),
    Save {
        name: String,
        content: String,
    },
    Run(Exchange),
}

/// A command, and the output that the page shows for it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Exchange {
    pub(super) command: String,
    pub(super) shown: Vec<String>,
}

impl Exchange {
    pub(super) fn must_fail(&self) -> bool {
        self.command.ends_with("# fails")
    }

    /// Whether a reader would repeat the command until the cluster has settled.
    pub(super) fn is_repeatable(&self) -> bool {
        let is_among = |list: &str, word: &str| list.split(' ').any(|entry| entry == word);
        let mut words = self
            .command
            .split_whitespace()
            .skip_while(|word| word.contains('='));
        let only_reads = match words.next().unwrap_or_default() {
            "skep" | "kubectl" => words.take(4).any(|word| is_among(READING_VERBS, word)),
            program => is_among(READING_PROGRAMS, program),
        };
        only_reads || self.command.contains("# repeat")
    }

    /// The first line of the page that the output lacks.
    pub(super) fn missing_in(&self, output: &str) -> Option<&str> {
        let output = squeeze(output);
        let occurs = |line: &str| {
            line.split("...")
                .try_fold(output.as_str(), |rest, part| {
                    Some(rest.split_once(&squeeze(part))?.1)
                })
                .is_some()
        };
        self.shown.iter().map(String::as_str).find(|line| !occurs(line))
    }
}

/// The value of the comment `<!-- NAME VALUE -->`.
pub(super) fn directive<'a>(page: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = page.split_once(&format!("<!-- {name}"))?;
    Some(rest.split_once("-->")?.0.trim())
}

pub(super) fn steps(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut lines = page.lines();
    let mut file = None;
    while let Some(line) = lines.next() {
        let text = line.trim_start();
        let indent = &line[..line.len() - text.len()];
        let mut following = lines
            .by_ref()
            .map(|line| line.strip_prefix(indent).unwrap_or(line));
        if let Some(language) = text.strip_prefix("```") {
            let block = following.take_while(|line| *line != "```");
            let content: String = block.flat_map(|line| [line, "\n"]).collect();
            match (language, file.take()) {
                ("console", _) => steps.extend(exchanges(&content).into_iter().map(Step::Run)),
                (_, Some(name)) => steps.push(Step::Save { name, content }),
                _ => {}
            }
        } else if let Some(start) = text.strip_prefix("<!-- test:") {
            let mut comment = start.to_owned();
            while !comment.ends_with("-->") {
                comment.extend(["\n", following.next().expect("the comment ends")]);
            }
            let command = comment.trim_end_matches("-->").trim().to_owned();
            steps.push(Step::Run(Exchange {
                command,
                shown: Vec::new(),
            }));
        } else if !text.is_empty() {
            steps.extend(named_machine(text).map(Step::SwitchTo));
            file = named_file(text);
        }
    }
    steps
}

fn exchanges(block: &str) -> Vec<Exchange> {
    let mut exchanges: Vec<Exchange> = Vec::new();
    for line in block.lines() {
        if let Some(command) = line.strip_prefix("$ ") {
            exchanges.push(Exchange {
                command: command.into(),
                shown: Vec::new(),
            });
            continue;
        }
        let last = exchanges
            .last_mut()
            .expect("a console block begins with a command");
        if last.command.ends_with('\\') {
            last.command.extend(["\n", line]);
        } else {
            last.shown.push(line.into());
        }
    }
    exchanges
}

fn named_machine(text: &str) -> Option<u8> {
    let text = format!(" {}", text.to_lowercase());
    let names = text.split(" on `m").skip(1);
    names
        .filter_map(|rest| rest.split_once('`')?.0.parse().ok())
        .last()
}

fn named_file(text: &str) -> Option<String> {
    let (before, name) = text.strip_suffix("`:")?.rsplit_once('`')?;
    (before.ends_with(" as ") && !before.ends_with("such as ")).then(|| name.into())
}

fn squeeze(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
fn files_commands_and_machines_are_read_from_numbered_steps() {
    let page = "1. On `m2`, save this as `a.yaml`:\n\n   ```yaml\n   a:\n     b: 1\n   ```\n\n```sh\nreboot\n```\n\
        <!-- test: touch\nb -->\n```console\n$ ls \\\n  -1\na.yaml\n```\n";
    let expected = [
        Step::SwitchTo(2),
        Step::Save {
            name: "a.yaml".into(),
            content: "a:\n  b: 1\n".into(),
        },
        Step::Run(Exchange {
            command: "touch\nb".into(),
            shown: Vec::new(),
        }),
        Step::Run(Exchange {
            command: "ls \\\n  -1".into(),
            shown: vec!["a.yaml".into()],
        }),
    ];
    assert_eq!(steps(page), expected);
}

#[test]
fn the_parts_of_a_shown_line_must_occur_in_order() {
    let exchange = &exchanges("$ skep get pods\nweb-...  1/1 Running\n")[0];
    assert_eq!(exchange.missing_in("web-x 1/1     Running 3s"), None);
    assert!(
        exchange
            .missing_in("db-0 1/1 Running\nweb-x 0/1 Pending")
            .is_some()
    );
}
