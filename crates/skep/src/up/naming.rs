//! Determines the node's name.

use skep_agent::{AgentConfig, host_name, remembered_node_name};
use skep_api::names;

/// Sets the node's name: the given one, or else the one in the agent's data directory, or else the host name.
///
/// # Errors
/// If the name is not valid for a node.
pub(crate) fn name_node(config: &mut AgentConfig, given: Option<&str>) -> anyhow::Result<()> {
    let host = host_name();
    let (name, whose) = match given {
        Some(name) => (name.to_owned(), "--node-name"),
        None => match remembered_node_name(&config.data_dir, &config.checkpoint_check) {
            Some(name) => {
                if name != after_host(&host) {
                    tracing::info!(
                        node = name,
                        host,
                        "the node keeps the name that its data directory knows; --node-name gives it another one"
                    );
                }
                (name, "the data directory's name for this node")
            }
            None => (after_host(&host), "the host's name"),
        },
    };
    if let Some(problem) = names::dns_subdomain(&name) {
        anyhow::bail!("{whose}: `{name}` {problem}: choose a name with --node-name");
    }
    config.node_name = name;
    Ok(())
}

/// Converts the host name to a valid node name: `my_host` becomes `my-host`.
fn after_host(host: &str) -> String {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '.';
    let name: String = host.chars().map(|c| if fits(c) { c } else { '-' }).collect();
    let parts = name.split('.').map(|part| part.trim_matches('-'));
    parts
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(".")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_name_that_no_node_can_have_is_made_one() {
        assert_eq!(after_host("box-a.example.com"), "box-a.example.com");
        assert_eq!(after_host("my_host"), "my-host");
        assert_eq!(after_host("_x_.-."), "x");
    }

    #[test]
    fn a_name_that_is_given_must_be_one_of_a_node() {
        let directory = tempfile::tempdir().unwrap();
        let mut config = AgentConfig {
            data_dir: directory.path().to_owned(),
            ..AgentConfig::default()
        };
        let error = name_node(&mut config, Some("Box_A")).unwrap_err().to_string();
        assert!(error.contains("--node-name: `Box_A` must consist"), "{error}");
        name_node(&mut config, Some("box-a")).unwrap();
        assert_eq!(config.node_name, "box-a");
    }

    #[test]
    fn a_data_directory_that_was_used_knows_the_name() {
        let directory = tempfile::tempdir().unwrap();
        let record = r#"{"version": 1, "nodeName": "first"}"#;
        std::fs::write(directory.path().join("node.json"), record).unwrap();
        let mut config = AgentConfig {
            data_dir: directory.path().to_owned(),
            ..AgentConfig::default()
        };
        name_node(&mut config, None).unwrap();
        assert_eq!(config.node_name, "first");
    }
}
