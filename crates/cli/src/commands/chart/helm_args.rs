//! [`HelmArgs`]: the words that go to Helm, and the flags that skep reads among them.

use std::ffi::OsString;

use clap::Args;

/// The flags of `helm rollback` that do not take the next word as their value, in Helm 3 and 4.
const ROLLBACK_SWITCHES: [&str; 11] = [
    "--cleanup-on-fail",
    "--debug",
    "--dry-run",
    "--force",
    "--force-conflicts",
    "--force-replace",
    "--kube-insecure-skip-tls-verify",
    "--no-hooks",
    "--recreate-pods",
    "--wait",
    "--wait-for-jobs",
];

#[derive(Args, Debug)]
pub(super) struct HelmArgs {
    /// Passed on to Helm
    #[arg(value_name = "HELM-ARGUMENT", allow_hyphen_values = true)]
    pub(super) words: Vec<OsString>,
}

impl HelmArgs {
    fn texts(&self) -> impl Iterator<Item = &str> {
        self.words.iter().filter_map(|word| word.to_str())
    }

    pub(super) fn is_dry_run(&self) -> bool {
        let last = self
            .texts()
            .filter_map(|word| word.strip_prefix("--dry-run"))
            .last();
        last.is_some_and(|value| !matches!(value, "=none" | "=false"))
    }

    /// True if an upgrade starts from the values of the last revision. Helm takes them also if it is given none.
    pub(super) fn reuses_values(&self) -> bool {
        let has = |flag: &str| {
            self.texts()
                .any(|word| word == flag || word.strip_prefix(flag) == Some("=true"))
        };
        let has_values =
            self.values_files().next().is_some() || self.texts().any(|word| word.starts_with("--set"));
        !has("--reset-values") && (!has_values || self.texts().any(|word| word.contains("reuse-values")))
    }

    /// True if it also takes the default values of the last revision's chart.
    pub(super) fn reuses_defaults(&self) -> bool {
        self.texts().any(|word| word.starts_with("--reuse-values"))
    }

    /// Removes a flag of skep, which ends up here when it follows a revision or a flag of Helm; true if it was there.
    pub(super) fn take(&mut self, flag: &str) -> bool {
        let count = self.words.len();
        self.words.retain(|word| word != flag);
        self.words.len() < count
    }

    /// The revision of a rollback; `None` for the previous one.
    pub(super) fn revision(&self) -> Option<u32> {
        let mut words = self.texts();
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                return word.parse().ok().filter(|revision| *revision > 0);
            }
            let is_flag = word == "-n" || word.starts_with("--") && word != "--";
            if is_flag && !word.contains('=') && !ROLLBACK_SWITCHES.contains(&word) {
                words.next();
            }
        }
        None
    }

    pub(super) fn reads_a_pipe(&self) -> bool {
        let mut values = self.texts().flat_map(|word| word.split(['=', ',']));
        values.any(|value| {
            matches!(value, "-" | "-f-")
                || value.starts_with("/dev/fd/")
                || value.starts_with("/proc/")
                || value == "/dev/stdin"
        })
    }

    /// A namespace among the words overrides skep's.
    pub(super) fn namespace(&self) -> Option<&str> {
        self.values_of("-n", "--namespace").pop()
    }

    pub(super) fn values_files(&self) -> impl Iterator<Item = &str> {
        self.values_of("-f", "--values")
            .into_iter()
            .flat_map(|list| list.split(','))
    }

    fn values_of(&self, short: &str, long: &str) -> Vec<&str> {
        let mut words = self.texts();
        let mut values = Vec::new();
        while let Some(word) = words.next() {
            values.extend(match word.split_once('=') {
                _ if word == short || word == long => words.next(),
                Some((flag, value)) if flag == short || flag == long => Some(value),
                _ => word.strip_prefix(short),
            });
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> HelmArgs {
        HelmArgs {
            words: line.split_whitespace().map(OsString::from).collect(),
        }
    }

    #[test]
    fn a_flag_is_found_in_each_spelling() {
        let helm = words("-f a,b -n one -fc -f=d --force --values e --values=f --set g=h --namespace=two");
        assert_eq!(String::from_iter(helm.values_files()), "abcdef");
        assert_eq!(helm.namespace(), Some("two"));
    }

    #[test]
    fn the_revision_of_a_rollback_is_not_the_value_of_a_flag() {
        for line in [
            "2",
            "2 -n 7",
            "-n 7 2",
            "-nshop 2",
            "--wait 2",
            "--history-max 5 2",
            "--timeout=1m 2",
        ] {
            assert_eq!(words(line).revision(), Some(2), "{line}");
        }
        for line in ["", "0", "--history-max 5", "--wait -n 7"] {
            assert_eq!(words(line).revision(), None, "{line}");
        }
    }

    #[test]
    fn a_dry_run_that_is_switched_off_is_checked_for_claims() {
        assert!(words("--dry-run").is_dry_run() && words("--dry-run=server").is_dry_run());
        for line in ["", "--dry-run=none", "--dry-run --dry-run=false"] {
            assert!(!words(line).is_dry_run(), "{line}");
        }
    }
}
