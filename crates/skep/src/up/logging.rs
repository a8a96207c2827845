//! Logging of the daemons: to standard error, with colours on a terminal.

use std::io::IsTerminal;

use anyhow::{Context, anyhow};
use tracing_subscriber::{
    filter::{LevelFilter, Targets},
    fmt,
    layer::SubscriberExt,
    util::SubscriberInitExt,
};

/// Targets of earlier releases, which service units may still name, each with its present name.
const RENAMED: &[(&str, &str)] = &[
    ("skep_agent::runtime::docker", "skep_agent_docker"),
    ("skep_agent::storage", "skep_agent_storage"),
    ("skep_certificates", "skep_server_certificates"),
    ("skep_dataplane", "skep_net_kernel"),
    ("skep_exchange", "skep_image_transfer"),
    ("skep_ingress", "skep_net_ingress"),
    ("skep_mesh", "skep_net_daemon::mtls"),
    ("skep_netd", "skep_net_daemon"),
    ("skep_registry", "skep_image_registry"),
    ("skep_resolver", "skep_net_dns"),
    ("skep_rest", "skep_server_rest"),
    ("skep_trust", "skep_pki"),
];

/// Starts logging from this level on.
///
/// # Errors
/// If the argument is neither a level nor a list of directives.
pub(crate) fn start(level: &str) -> anyhow::Result<()> {
    let filter = filter(level)?;
    let events = fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(
            std::io::stderr().is_terminal()
                && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()),
        )
        // Once nobody reads standard error, reporting that there would panic.
        .log_internal_errors(false)
        .with_target(false);
    tracing_subscriber::registry()
        .with(events)
        .with(filter)
        .try_init()
        .map_err(|error| anyhow!("cannot start logging: {error}"))
}

/// Filters by crate and module only: `EnvFilter` could also filter by spans and fields, but adds 0.4 MiB of regular
/// expressions.
fn filter(level: &str) -> anyhow::Result<Targets> {
    let directives = match level.parse::<LevelFilter>() {
        // Targets match by prefix, so `skep` covers all crates of skep. The store reports what matters of openraft, and rustls
        // warns of each malformed handshake, so any client could fill the log.
        Ok(_) => format!("warn,openraft=off,rustls=error,skep={level}"),
        // An empty directive would mean everything.
        Err(_) => level
            .split(',')
            .map(str::trim)
            .filter(|directive| !directive.is_empty())
            .flat_map(|directive| renamed(directive).into_iter().chain([directive.to_owned()]))
            .collect::<Vec<_>>()
            .join(","),
    };
    if directives.is_empty() {
        return Ok(Targets::new());
    }
    directives
        .parse::<Targets>()
        .with_context(|| format!("--log-level {level}: write error, warn, info, debug or trace"))
}

/// The directive for the present name of its target; `None` if the target was not renamed.
fn renamed(directive: &str) -> Option<String> {
    RENAMED.iter().find_map(|(released, present)| {
        let rest = directive.strip_prefix(*released)?;
        (rest.is_empty() || rest.starts_with(['=', ':'])).then(|| format!("{present}{rest}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directives_may_name_targets_of_earlier_releases() {
        for (directives, target, is_enabled) in [
            ("info,skep_netd=debug", "skep_net_daemon::run", true),
            ("debug,skep_trust=warn", "skep_pki", false),
            ("skep_ingress", "skep_net_ingress", true),
            ("skep_ingress::proxy=debug", "skep_net_ingress::proxy", true),
            ("skep_ingress::proxy=debug", "skep_net_ingress::routes", false),
            ("skep_mesh=debug", "skep_net_daemon::mtls", true),
            ("skep_mesh=debug", "skep_net_daemon::run", false),
            ("skep_agent::storage=debug", "skep_agent_storage::backup", true),
            ("skep_agent::runtime::docker=debug", "skep_agent_docker", true),
        ] {
            let targets = filter(directives).unwrap();
            assert_eq!(
                targets.would_enable(target, &tracing::Level::DEBUG),
                is_enabled,
                "{directives}: {target}"
            );
        }
    }

    #[test]
    fn a_bare_level_is_about_skeps_own_crates() {
        let bare = filter("debug").unwrap();
        assert!(bare.would_enable("skep_agent::pod", &tracing::Level::DEBUG));
        assert!(bare.would_enable("h2", &tracing::Level::WARN));
        assert!(!bare.would_enable("h2", &tracing::Level::INFO));
        assert_eq!(
            filter("info,skep_agent=trace")
                .unwrap()
                .to_string()
                .matches("trace")
                .count(),
            1
        );
        let trailing = filter("info, skep_agent=debug,").unwrap();
        assert!(!trailing.would_enable("h2", &tracing::Level::TRACE));
        assert!(trailing.would_enable("skep_agent::pod", &tracing::Level::DEBUG));
        assert!(!filter(",").unwrap().would_enable("skep", &tracing::Level::ERROR));
        assert!(filter("skep=loud").is_err());
    }
}
