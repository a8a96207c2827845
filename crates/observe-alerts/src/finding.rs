//! [`Finding`]: suspicious behaviour, before policies and limits.

use std::net::IpAddr;

use skep_api::AlertRule;

/// The most characters of a text that a container can choose.
const TEXT_CHARS_MAX: usize = 600;

/// One match of a rule. Its texts are single, bounded lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The rule that matched.
    pub rule: AlertRule,
    /// The program's path or name; empty if unknown.
    pub program: String,
    /// The description of the observed behaviour.
    pub message: String,
    pub(crate) destination: Option<IpAddr>,
    pub(crate) port: Option<u16>,
    /// Identifies a condition that every scan finds again; `None` for an event.
    pub(crate) condition: Option<String>,
}

impl Finding {
    pub(crate) fn event(rule: AlertRule, program: &str, message: &str) -> Self {
        Self {
            rule,
            program: one_line(program),
            message: one_line(message),
            destination: None,
            port: None,
            condition: None,
        }
    }

    pub(crate) fn condition(rule: AlertRule, program: &str, message: &str) -> Self {
        Self {
            condition: Some(one_line(message)),
            ..Self::event(rule, program, message)
        }
    }
}

/// Why a match of the rule deserves attention.
pub fn explanation(rule: AlertRule) -> &'static str {
    match rule {
        AlertRule::Shell => "A shell gives access to the container's secrets and network.",
        AlertRule::NewProgram => "No signature or scan of the image covers such a program.",
        AlertRule::LimitBreach => "The container uses more of the node than it was given.",
        AlertRule::NewPort => "An undeclared port may be a back door or a debugger.",
        AlertRule::Egress => "Such a connection can carry data out or commands in.",
        AlertRule::Falco => "One of Falco's rules has matched on the node.",
    }
}

/// File names may hold escape sequences for the terminal that shows the event.
fn one_line(text: &str) -> String {
    text.chars()
        .take(TEXT_CHARS_MAX)
        .map(|c| if c.is_control() { '?' } else { c })
        .collect()
}
