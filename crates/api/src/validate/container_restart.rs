//! Validates the restart rules and the stop signal of a container.

use super::meta;
use crate::{Container, Reason, errors::Errors, path::Path};

const RULES_MAX: usize = 20;
const EXIT_CODES_MAX: usize = 255;

/// The signals of Linux that have a name, without `SIG`.
const SIGNALS: &str = "ABRT ALRM BUS CHLD CLD CONT FPE HUP ILL INT IO IOT KILL PIPE POLL PROF PWR QUIT RTMAX RTMIN SEGV STKFLT \
                       STOP SYS TERM TRAP TSTP TTIN TTOU URG USR1 USR2 VTALRM WINCH XCPU XFSZ";

/// Checks the rules of the container found at `path`.
pub(super) fn rules(container: &Container, path: &Path<'_>, errors: &mut Errors) {
    let rules = &container.restart_policy_rules;
    if !rules.is_empty() && container.restart_policy.is_none() {
        let message = "is missing; it decides on the exit codes that no restartPolicyRules match";
        errors.required(&path.field("restartPolicy"), message);
    }
    let path = path.field("restartPolicyRules");
    meta::at_most(rules.len(), RULES_MAX, &path, errors);
    for (index, rule) in rules.iter().enumerate() {
        let path = path.index(index);
        if rule.action.is_none() {
            errors.required(
                &path.field("action"),
                "is missing; write Restart or RestartAllContainers",
            );
        }
        let path = path.field("exitCodes");
        let Some(codes) = &rule.exit_codes else {
            errors.required(&path, "is missing");
            continue;
        };
        if codes.operator.is_none() {
            errors.required(&path.field("operator"), "is missing; write In or NotIn");
        }
        meta::at_most(codes.values.len(), EXIT_CODES_MAX, &path.field("values"), errors);
    }
}

pub(super) fn stop_signal(signal: &str, path: &Path<'_>, errors: &mut Errors) {
    let is_known = signal.strip_prefix("SIG").is_some_and(|name| {
        SIGNALS.split(' ').any(|known| known == name)
            || (1..=15).any(|offset| name == format!("RTMIN+{offset}"))
            || (1..=14).any(|offset| name == format!("RTMAX-{offset}"))
    });
    if !is_known {
        let message = format!("`{signal}` is not a signal: write a name such as SIGQUIT or SIGRTMIN+3");
        errors.push(path, Reason::NotSupported, message);
    }
}
