//! Scheduling and rebalancing flags of `skep server` and `skep up`.

use clap::{Args, ValueEnum};
use skep_server::{AutoscalingConfig, Rebalancing, Scoring, ServerConfig};

/// Scheduling and rebalancing flags; to be flattened into a command's arguments.
#[derive(Args, Clone, Debug)]
pub(crate) struct PolicyArgs {
    /// Scoring of nodes whose pool states none: spread prefers the emptiest, bin-pack the fullest with enough capacity
    #[arg(long, value_name = "HOW", value_enum, default_value_t = Filling::Spread)]
    scoring: Filling,
    /// Rebalance pods in all namespaces except those annotated skep.io/rebalance: "false"
    #[arg(long)]
    rebalance: bool,
    /// Maximum number of moves started per minute
    #[arg(long, value_name = "NUMBER", default_value_t = Rebalancing::default().per_minute)]
    rebalance_per_minute: usize,
    /// Maximum number of moves in progress
    #[arg(long, value_name = "NUMBER", default_value_t = Rebalancing::default().at_once)]
    rebalance_at_once: usize,
    /// YAML file with the machine providers and metric sources that autoscalers may use
    #[arg(long, value_name = "FILE", value_parser = autoscaling_config)]
    autoscaling_config: Option<AutoscalingConfig>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Filling {
    Spread,
    BinPack,
}

impl PolicyArgs {
    /// Applies the flags to a server's configuration.
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        config.scoring = match self.scoring {
            Filling::Spread => Scoring::Spread,
            Filling::BinPack => Scoring::Pack,
        };
        config.autoscaling = self.autoscaling_config.clone().unwrap_or_default();
        config.rebalancing = Rebalancing {
            everywhere: self.rebalance,
            per_minute: self.rebalance_per_minute,
            at_once: self.rebalance_at_once,
        };
    }
}

fn autoscaling_config(file: &str) -> Result<AutoscalingConfig, String> {
    let text = skep_client::text::read_text(file.as_ref()).map_err(|error| format!("{error:#}"))?;
    AutoscalingConfig::parse(&text)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: PolicyArgs,
    }

    fn parsed(words: &[&str]) -> (Scoring, Rebalancing) {
        let mut config = ServerConfig::new("");
        let line = ["skep"].iter().chain(words);
        Line::parse_from(line).args.apply(&mut config);
        (config.scoring, config.rebalancing)
    }

    #[test]
    fn omitted_flags_keep_the_defaults_of_the_server() {
        let config = ServerConfig::new("");
        assert_eq!(parsed(&[]), (config.scoring, config.rebalancing));
        assert!(!config.rebalancing.everywhere);
    }

    #[test]
    fn flags_reach_the_server() {
        let words = [
            "--scoring",
            "bin-pack",
            "--rebalance",
            "--rebalance-per-minute",
            "30",
            "--rebalance-at-once=5",
        ];
        let wanted = Rebalancing {
            everywhere: true,
            per_minute: 30,
            at_once: 5,
        };
        assert_eq!(parsed(&words), (Scoring::Pack, wanted));
    }
}
