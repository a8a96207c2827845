//! [`Query`]: the parameters of a URL.

use std::str::FromStr;

use crate::{ApiError, Result};

/// The parameters of a URL. As in Kubernetes, an empty value counts as none, and unknown parameters are ignored.
#[derive(Debug)]
pub(crate) struct Query(Vec<(String, String)>);

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        Self(form_urlencoded::parse(text.as_bytes()).into_owned().collect())
    }

    /// Empty if the parameter is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.find(name).unwrap_or_default()
    }

    /// Every value of a repeated parameter, also empty ones.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .iter()
            .filter(move |(other, _)| other == name)
            .map(|(_, value)| value.as_str())
    }

    /// Everything but `false` and `0` is true, also `?watch` alone and Python's `True`.
    pub(crate) fn boolean(&self, name: &str) -> Option<bool> {
        self.find(name)
            .map(|value| value != "0" && !value.eq_ignore_ascii_case("false"))
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.boolean(name).unwrap_or(false)
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>> {
        self.parsed(name, "a whole number from 0")
    }

    pub(crate) fn parsed<T: FromStr>(&self, name: &str, expected: &str) -> Result<Option<T>> {
        match self.text(name) {
            "" => Ok(None),
            text => text
                .parse()
                .map(Some)
                .map_err(|_| refuse(name, &format!("`{text}` is not {expected}"))),
        }
    }

    /// Refuses a `timeout` that is no duration of Go. Its client enforces it.
    pub(crate) fn check_timeout(&self) -> Result<()> {
        const SMALL_UNITS: [(&str, f64); 3] = [("ns", 1e-9), ("us", 1e-6), ("µs", 1e-6)];
        match self.text("timeout").trim_start_matches('-') {
            "" => Ok(()),
            text => skep_api::duration::parse_with(text, &SMALL_UNITS)
                .map(drop)
                .map_err(|why| {
                    ApiError::bad_request(format!("invalid timeout specified in the request URL: {why}"))
                }),
        }
    }

    pub(crate) fn choice<T: Copy>(&self, name: &str, choices: &[(&str, T)]) -> Result<Option<T>> {
        choose(name, self.text(name), choices)
    }

    fn find(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(other, _)| other == name)
            .map(|(_, value)| value.as_str())
    }
}

/// The meaning of a word in the option `name`; `None` for the empty word.
pub(crate) fn choose<T: Copy>(name: &str, word: &str, choices: &[(&str, T)]) -> Result<Option<T>> {
    let chosen = choices.iter().find(|(other, _)| *other == word);
    if chosen.is_none() && !word.is_empty() {
        let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
        return Err(refuse(
            name,
            &format!("`{word}` is not supported: write {}", words.join(" or ")),
        ));
    }
    Ok(chosen.map(|(_, meaning)| *meaning))
}

/// A 400 for an option or a field.
pub(crate) fn refuse(name: &str, problem: &str) -> ApiError {
    ApiError::bad_request(format!("{name}: {problem}")).because("FieldValueInvalid", name, problem)
}
