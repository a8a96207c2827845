//! Paths of Ingresses as regular expressions, within limits: one proxy serves all namespaces.

use regex_lite::{Captures, Regex, RegexBuilder};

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

/// A compiled path.
#[derive(Clone, Debug)]
pub struct PathPattern {
    whole: Regex,
    /// The paths that its negative lookahead excludes.
    excluded: Option<Regex>,
}

impl PathPattern {
    /// True if the path of a request matches.
    pub fn is_match(&self, path: &str) -> bool {
        self.whole.is_match(path)
            && !self
                .excluded
                .as_ref()
                .is_some_and(|excluded| excluded.is_match(path))
    }

    /// The groups of a path that matches.
    pub fn captures<'a>(&self, path: &'a str) -> Option<Captures<'a>> {
        self.whole.captures(path)
    }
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
    pub fn compile(self, path: &str) -> Result<PathPattern, String> {
        if path.len() > LETTERS_MAX {
            return Err(format!("it is longer than {LETTERS_MAX} bytes"));
        }
        let Some((before, excluded, after)) = lookahead(path) else {
            return Ok(PathPattern {
                whole: self.regex(path)?,
                excluded: None,
            });
        };
        // The lookahead stays as a part that matches nothing, so that groups keep their numbers.
        Ok(PathPattern {
            whole: self.regex(&format!("{before}(?:{excluded}){{0}}{after}"))?,
            excluded: Some(self.regex(&format!("{}(?:{excluded})", before.replace('(', "")))?),
        })
    }

    fn regex(self, path: &str) -> Result<Regex, String> {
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

/// The parts around a negative lookahead that is tried once, at a known place: after plain text, and in no repetition or alternative.
/// Only such a one can be a pattern of its own; the library has none, as they take more than linear time.
fn lookahead(path: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = path.split_once("(?!")?;
    let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "/-_.~(".contains(sign);
    let mut outer = unnested(rest).filter(|(_, sign)| *sign == ')');
    let (end, _) = outer.next().filter(|_| before.chars().all(is_plain))?;
    let after = &rest[end + 1..];
    let is_repeated = |rest: &str| rest.starts_with(['*', '+', '?', '{']);
    let is_conditional = |(index, sign): (usize, char)| sign == '|' || is_repeated(&after[index + 1..]);
    (!is_repeated(after) && !unnested(after).any(is_conditional)).then_some((before, &rest[..end], after))
}

/// The signs `)` and `|` of a text that belong to no group which begins in it, with their places.
fn unnested(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut depth = 0;
    let mut is_escaped = false;
    let mut is_in_class = false;
    text.char_indices().filter(move |(_, sign)| {
        match sign {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            _ if is_in_class => is_in_class = *sign != ']',
            '[' => is_in_class = true,
            '(' => depth += 1,
            ')' if depth > 0 => depth -= 1,
            ')' | '|' => return depth == 0,
            _ => {}
        }
        false
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are those of PCRE, by `grep -Pi`.
    #[test]
    fn a_negative_lookahead_after_plain_text_excludes_paths() {
        let compile = |path| PathCompiler::of(&IngressSpec::default()).compile(path);
        let pattern = compile(r"/api/((?!admin(/|$)|[)x]\)).*)").unwrap();
        let paths = [
            "/api/",
            "/api/admins",
            "/api/Admin",
            "/api/admin/a",
            "/api/x)",
            "/web",
        ];
        assert_eq!(
            paths.map(|path| pattern.is_match(path)),
            [true, true, false, false, false, false]
        );
        assert_eq!(
            &compile("/(?!(a))(.*)").unwrap().captures("/bc").unwrap()[2],
            "bc"
        );
        for other in [
            "/((?!a).)*$",
            "/(?!a)b|/c",
            "/.*(?!a)",
            "/((?!a)b|c)",
            "/(?!a)(?!b)",
            "/(?!a",
        ] {
            assert!(compile(other).is_err(), "{other}");
        }
    }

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
