//! Paths of Ingresses as regular expressions, within limits: one proxy serves all namespaces.

use regex_lite::{Regex, RegexBuilder};

use crate::IngressSpec;

/// The memory of a pattern without counted repetitions: a base, and so much for each byte of its text.
const BASE_BYTES: usize = 1 << 10;
const BYTES_A_LETTER: usize = 128;

/// The memory for counted repetitions such as `[a-f]{32}`: of one path, and of all paths of an Ingress.
const REPETITION_BYTES_MAX: usize = 64 << 10;
const INGRESS_REPETITION_BYTES_MAX: usize = 2 << 20;

const LETTERS_MAX: usize = 2048;

/// A match needs memory for each group in each state of the pattern.
const GROUPS_MAX: usize = 32;

/// Compiles the paths of one Ingress.
#[derive(Clone, Copy, Debug)]
pub struct PathCompiler {
    repetition_bytes: usize,
}

impl PathCompiler {
    /// For the paths of this Ingress.
    pub fn of(spec: &IngressSpec) -> Self {
        let lists = spec.rules.iter().filter_map(|rule| rule.http.as_ref());
        let paths: usize = lists.map(|http| http.paths.len()).sum();
        Self {
            repetition_bytes: REPETITION_BYTES_MAX.min(INGRESS_REPETITION_BYTES_MAX / paths.max(1)),
        }
    }

    /// The pattern that ingress-nginx makes of a path: anchored at the start, and case-insensitive.
    ///
    /// # Errors
    /// The path is no regular expression, or too large a one.
    pub fn compile(self, path: &str) -> Result<Regex, String> {
        if path.len() > LETTERS_MAX {
            return Err(format!("it is longer than {LETTERS_MAX} bytes"));
        }
        let pattern = RegexBuilder::new(&format!("^{path}"))
            .case_insensitive(true)
            .size_limit(BASE_BYTES + BYTES_A_LETTER * path.len() + self.repetition_bytes)
            .build()
            .map_err(|error| error.to_string())?;
        if pattern.captures_len() > GROUPS_MAX + 1 {
            return Err(format!("it has more than {GROUPS_MAX} groups"));
        }
        Ok(pattern)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_pattern_follows_its_text_and_not_its_counts() {
        let compiler = PathCompiler::of(&IngressSpec::default());
        for usual in [
            r"/users/[\w.-]{1,255}/([0-9a-f]{40})(/|$)(.*)",
            &"/ab".repeat(600),
        ] {
            assert!(compiler.compile(usual).is_ok(), "{usual}");
        }
        for large in ["/(a{100}){100}", &"/(a)".repeat(33), &"/a".repeat(1025)] {
            assert!(compiler.compile(large).is_err(), "{large}");
        }
    }
}
