//! Makes the messages of webhooks and admission policies safe to print.

const MESSAGE_CHARS_MAX: usize = 4096;

pub(super) fn message(text: &str) -> String {
    printable(text, MESSAGE_CHARS_MAX)
}

/// The text ends up on terminals.
pub(super) fn printable(text: &str, chars_max: usize) -> String {
    text.chars()
        .filter(|c| !c.is_control() || *c == '\n')
        .take(chars_max)
        .collect()
}
