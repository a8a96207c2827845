//! Escapes text for terminals: whoever wrote an object must not control the terminal of whoever reads it.

use std::borrow::Cow;

/// The text with its control characters made visible, except for line feeds and tabs. ESC and CR are spelled as by kubectl.
pub fn escape(text: &str) -> Cow<'_, str> {
    let is_unsafe = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if !text.contains(is_unsafe) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\x1b' => escaped.push_str("^["),
            '\r' => escaped.push_str("\\r"),
            // DEL and the C1 controls are the only ones that JSON leaves as they are; this spelling keeps it valid.
            c if is_unsafe(c) => escaped.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => escaped.push(c),
        }
    }
    escaped.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_become_visible() {
        assert_eq!(escape("\x1b[31mred\r\x07\u{9b}é"), "^[[31mred\\r\\u0007\\u009bé");
        assert_eq!(escape("a\tb\n"), "a\tb\n");
    }
}
