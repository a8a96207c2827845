//! Flags for the isolation of a node's pods.

use clap::Args;
use skep_agent::{IsolationConfig, is_namespaced_sysctl};

const HEADING: &str = "Isolation of pods";

#[derive(Args, Clone, Debug)]
pub(crate) struct IsolationArgs {
    /// Sysctls that pods may set besides the safe ones, such as 'net.core.*,kernel.sem', or none
    #[arg(long, value_name = "NAMES", default_value = "*", value_delimiter = ',', value_parser = parse_sysctl, help_heading = HEADING)]
    allowed_unsafe_sysctls: Vec<String>,
    /// Run containers that state no seccompProfile unconfined, and not with the engine's profile
    #[arg(long, help_heading = HEADING)]
    no_seccomp_default: bool,
    /// Restrict token files to runAsUser and fsGroup also in pods that may start as root
    #[arg(long, help_heading = HEADING)]
    private_tokens: bool,
    /// Accept an engine with userns-remap, for pods with hostUsers: false; it runs none with claims or privileges
    #[arg(long, help_heading = HEADING)]
    userns_remap: bool,
}

impl IsolationArgs {
    pub(crate) fn config(&self) -> IsolationConfig {
        IsolationConfig {
            unsafe_sysctls: self
                .allowed_unsafe_sysctls
                .iter()
                .filter(|name| *name != "none")
                .cloned()
                .collect(),
            seccomp_default: !self.no_seccomp_default,
            private_tokens: self.private_tokens,
            userns_remap: self.userns_remap,
        }
    }
}

fn parse_sysctl(text: &str) -> Result<String, String> {
    let name = text.strip_suffix('*').unwrap_or(text).replace('/', ".");
    if matches!(text, "*" | "none") || is_namespaced_sysctl(&name) && !name.contains('*') {
        return Ok(text.replace('/', "."));
    }
    Err("a pod has no such sysctl of its own: write a name or a beginning such as net.core.*, kernel.msg* or fs.mqueue.*".to_owned())
}
