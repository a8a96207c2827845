//! Splits a command into words as Compose does. No shell is involved: `#` begins no comment, and the command ends at an operator.

/// The words of a command.
pub(super) struct Words<'a> {
    pub(super) words: Vec<String>,
    /// The unquoted `;`, `&`, `|`, `<` or `>` at which the command ends, and all that follows.
    pub(super) dropped: &'a str,
}

pub(super) fn split(text: &str) -> Result<Words<'_>, String> {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut rest = text.chars();
    let mut quote = None;
    let dropped = loop {
        let here = rest.as_str();
        match (rest.next(), quote) {
            (None, None) => break here,
            (None, Some(_)) => {
                return Err("a quote is not closed: close it, or write the command as a list".to_owned());
            }
            (Some('\\'), None | Some('"')) => word.get_or_insert_default().push(match rest.next() {
                Some('n') => '\n',
                Some('t') => '\t',
                Some(other) => other,
                None => return Err("ends with a backslash: remove it, or write `\\\\`".to_owned()),
            }),
            (c, Some(_)) if c == quote => quote = None,
            (Some(c @ ('"' | '\'')), None) => {
                word.get_or_insert_default();
                quote = Some(c);
            }
            (Some(' ' | '\t' | '\r' | '\n'), None) => words.extend(word.take()),
            (Some(c @ (';' | '&' | '|' | '<' | '>')), None) => {
                // The 2 of `2>` belongs to the operator.
                word.take_if(|word| c == '>' && word.parse::<u32>().is_ok());
                break here;
            }
            (Some(_), None) if substitution(here).is_some() => {
                let (whole, after) = substitution(here).unwrap_or_default();
                word.get_or_insert_default().push_str(whole);
                rest = after.chars();
            }
            (Some(c), _) => word.get_or_insert_default().push(c),
        }
    };
    words.extend(word);
    Ok(Words { words, dropped })
}

/// The `$(…)` or `` `…` `` at the start of a text, which stays in one word as it is, and the rest.
fn substitution(text: &str) -> Option<(&str, &str)> {
    let after = match text.strip_prefix("$(") {
        // Up to the next parenthesis only: many that are never closed would take quadratic time.
        Some(inside) => inside[inside.find(['(', ')'])?..].strip_prefix(')')?,
        None => text.strip_prefix('`')?.split_once('`')?.1,
    };
    Some(text.split_at(text.len() - after.len()))
}
