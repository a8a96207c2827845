//! Snippets of nginx's configuration that only set headers. Any other directive may guard a route.

/// Headers that frame a message. With another value, the next request on the connection could be forged.
const FRAMING: [&str; 2] = ["content-length", "transfer-encoding"];

/// Headers that the proxy sets as each connection needs them. Snippets for WebSockets name them.
const OF_CONNECTION: [&str; 2] = ["connection", "upgrade"];

/// A directive that changes a header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderDirective {
    /// The message that it changes, and how.
    pub effect: HeaderEffect,
    /// The header's name, in lower case.
    pub name: String,
    /// With nginx's variables. An empty value removes the header, or adds none.
    pub value: String,
}

/// The effect of a [`HeaderDirective`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderEffect {
    /// Replaces a header of the request.
    SetRequest,
    /// Replaces a header of the response.
    SetResponse,
    /// Adds a header to the response, if that is a success or a redirect.
    AddOnSuccess,
    /// Adds a header to any response.
    AddAlways,
}

impl HeaderDirective {
    /// The most headers that one annotation changes: each request pays for them.
    pub const HEADERS_MAX: usize = 100;

    /// The directives of a snippet.
    ///
    /// # Errors
    /// Names the first one that is malformed, or does something else.
    pub fn parse_all(snippet: &str) -> Result<Vec<Self>, String> {
        let mut all = Vec::new();
        for words in statements(snippet)? {
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            let (effect, headers) = headers(&words).ok_or_else(|| {
                format!(
                    "`{}` does more than set a header: write only add_header, proxy_set_header, proxy_hide_header, and more_set_headers and its relatives without flags",
                    words[0]
                )
            })?;
            for (name, value) in headers {
                let name = name.trim().to_ascii_lowercase();
                let value = value.trim().to_owned();
                let is_token = |sign: char| sign.is_ascii_alphanumeric() || "-_.".contains(sign);
                if !name.starts_with(char::is_alphanumeric)
                    || !name.chars().all(is_token)
                    || FRAMING.contains(&name.as_str())
                {
                    return Err(format!(
                        "`{}` cannot change the header `{name}`: leave it out",
                        words[0]
                    ));
                }
                if !OF_CONNECTION.contains(&name.as_str()) {
                    all.push(Self { effect, name, value });
                }
            }
        }
        if all.len() > Self::HEADERS_MAX {
            return Err(format!(
                "it changes more than {} headers: write fewer",
                Self::HEADERS_MAX
            ));
        }
        Ok(all)
    }
}

/// The effect of a directive, and its headers with their values.
fn headers<'a>(words: &[&'a str]) -> Option<(HeaderEffect, Vec<(&'a str, &'a str)>)> {
    use HeaderEffect::{AddAlways, AddOnSuccess, SetRequest, SetResponse};
    let lines = |lines: &[&'a str]| {
        lines
            .iter()
            .map(|line| line.split_once(':'))
            .collect::<Option<_>>()
    };
    let names = |names: &[&'a str]| {
        names
            .iter()
            .map(|name| (name.trim_end_matches(':'), ""))
            .collect()
    };
    Some(match *words {
        ["add_header", name, value] => (AddOnSuccess, vec![(name, value)]),
        ["add_header", name, value, "always"] => (AddAlways, vec![(name, value)]),
        ["proxy_set_header" | "grpc_set_header", name, value] => (SetRequest, vec![(name, value)]),
        ["proxy_hide_header", name] => (SetResponse, vec![(name, "")]),
        ["more_set_headers", ref rest @ ..] => (SetResponse, lines(rest)?),
        ["more_clear_headers", ref rest @ ..] => (SetResponse, names(rest)),
        ["more_set_input_headers", ref rest @ ..] => (SetRequest, lines(rest)?),
        ["more_clear_input_headers", ref rest @ ..] => (SetRequest, names(rest)),
        ["proxy_http_version", "1.1"] => (SetRequest, Vec::new()),
        _ => return None,
    })
}

/// The words of each directive, of which there is at least one: without quotes, escapes and comments.
fn statements(snippet: &str) -> Result<Vec<Vec<String>>, String> {
    let mut all = Vec::new();
    let mut words = Vec::new();
    let mut signs = snippet.chars().peekable();
    while let Some(first) = signs.next() {
        match first {
            '#' => drop(signs.find(|sign| *sign == '\n')),
            ';' => {
                all.extend(Some(std::mem::take(&mut words)).filter(|words: &Vec<String>| !words.is_empty()));
            }
            '"' | '\'' => {
                let mut word = String::new();
                loop {
                    match signs
                        .next()
                        .ok_or_else(|| format!("a quotation is not closed: add {first}"))?
                    {
                        '\\' => word.push(signs.next_if(|next| "\"'\\".contains(*next)).unwrap_or('\\')),
                        sign if sign == first => break,
                        sign => word.push(sign),
                    }
                }
                words.push(word);
            }
            _ if first.is_whitespace() => {}
            _ => {
                let rest = std::iter::from_fn(|| signs.next_if(|sign| !sign.is_whitespace() && *sign != ';'));
                words.push(std::iter::once(first).chain(rest).collect());
            }
        }
    }
    // The end of a block is left to the error about its beginning.
    match words.first().filter(|word| *word != "}" || all.is_empty()) {
        Some(word) => Err(format!("`{word}` does not end with `;`: add one")),
        None => Ok(all),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_read_with_quotes_and_comments() {
        let snippet = r#"
            # no frames; ever
            more_set_headers "X-Frame-Options: DENY" 'X-Say: it\'s; #1';
            proxy_set_header Upgrade $http_upgrade;
            add_header A ${host}x always;"#;
        let read = HeaderDirective::parse_all(snippet).unwrap();
        let read: Vec<String> = read
            .iter()
            .map(|one| format!("{:?} {}={}", one.effect, one.name, one.value))
            .collect();
        assert_eq!(
            read,
            [
                "SetResponse x-frame-options=DENY",
                "SetResponse x-say=it's; #1",
                "AddAlways a=${host}x"
            ]
        );
    }

    #[test]
    fn anything_else_is_refused() {
        for (snippet, problem) in [
            ("deny all;", "`deny` does more"),
            ("add_header A b; if ($a) { return 403; }", "`if` does more"),
            ("add_header A b\ndeny all;", "`add_header` does more"),
            ("more_set_headers A\ndeny all", "does not end"),
            (
                "more_set_headers 'A: b'\ndeny all;",
                "`more_set_headers` does more",
            ),
            ("more_set_headers -s 404 'A: b';", "`more_set_headers` does more"),
            ("more_clear_headers 'X-*';", "`x-*`"),
            ("proxy_set_header Content-Length 0;", "`content-length`"),
            ("add_header A 'b;", "not closed"),
            (&"add_header A b;".repeat(101), "more than 100"),
        ] {
            let error = HeaderDirective::parse_all(snippet).unwrap_err();
            assert!(error.contains(problem), "{snippet}: {error}");
        }
    }
}
