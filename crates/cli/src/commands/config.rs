//! `skep config`: shows and changes the client's config file.

mod export;
mod kubectl;
pub(super) mod renew;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_client::{
    Context,
    config::{Config, UnknownFields},
};

use crate::output::{self, ListFormat, Table, non_empty};

/// Arguments of `skep config`.
#[derive(Args, Debug)]
pub(crate) struct ConfigArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the config file, without tokens and keys
    View {
        /// Show tokens and keys as well
        #[arg(long)]
        raw: bool,
        /// Only the entries of the current context
        #[arg(long)]
        minify: bool,
    },
    /// List the contexts; the current one is marked with a star
    GetContexts {
        /// Print no headings
        #[arg(long)]
        no_headers: bool,
        /// Output format: name, json or yaml
        #[arg(short, long, value_parser = ["name", "json", "yaml"], hide_possible_values = true)]
        output: Option<String>,
    },
    /// Show the name of the current context
    CurrentContext,
    /// Set the current context
    UseContext {
        /// Name of the context
        name: String,
    },
    /// Merge the current context into kubectl's config
    Kubectl(kubectl::KubectlArgs),
    /// Write the current context as plain files, for gRPC clients
    Export(export::ExportArgs),
    /// Renew the certificate of the current user
    Renew,
    /// Delete a context; its cluster and user are kept
    DeleteContext {
        /// Name of the context
        name: String,
    },
    /// Create or change a context, for example its --namespace
    SetContext(SetContext),
}

#[derive(Args, Debug)]
struct SetContext {
    /// Name of the context
    #[arg(required_unless_present = "current", conflicts_with = "current")]
    name: Option<String>,
    /// Change the current context
    #[arg(long)]
    current: bool,
    /// Name of its cluster in the config file
    #[arg(long)]
    cluster: Option<String>,
    /// Name of its user in the config file
    #[arg(long)]
    user: Option<String>,
}

/// Shows or changes the config file.
///
/// # Errors
/// If a name is unknown, or the file cannot be written.
pub(crate) async fn run(args: ConfigArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let config = ctx.config();
    match args.action {
        Action::View { raw, minify } => output::write(&view(config, raw, minify)?)?,
        Action::GetContexts { no_headers, output } => match ListFormat::of(output.as_deref()) {
            Some(format) => output::write_list(format, context_entries(&config))?,
            None => output::write(&contexts(&config, !no_headers, output.is_some()))?,
        },
        Action::CurrentContext if config.current_context.is_empty() => bail!("current-context is not set"),
        Action::CurrentContext => output::write(&format!("{}\n", config.current_context))?,
        Action::Kubectl(args) => kubectl::run(args, ctx)?,
        Action::Export(args) => export::run(&args, ctx)?,
        Action::Renew => renew::run(ctx).await?,
        Action::UseContext { name } => use_context(config, &name, ctx)?,
        Action::DeleteContext { name } => delete_context(config, &name, ctx)?,
        Action::SetContext(change) => set_context(config, change, ctx)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn view(mut config: Config, raw: bool, minify: bool) -> anyhow::Result<String> {
    if minify {
        let context = config
            .context(&config.current_context)
            .cloned()
            .unwrap_or_default();
        config
            .contexts
            .retain(|named| named.name == config.current_context);
        config.clusters.retain(|named| named.name == context.cluster);
        config.users.retain(|named| named.name == context.user);
    }
    if !raw {
        for named in &mut config.users {
            hide_others(&mut named.user.others);
        }
        let users = config.users.iter_mut().map(|named| &mut named.user);
        users
            .flat_map(|user| {
                [
                    &mut user.token,
                    &mut user.client_key_data,
                    &mut user.client_certificate_data,
                ]
            })
            .chain(
                config
                    .clusters
                    .iter_mut()
                    .map(|named| &mut named.cluster.certificate_authority_data),
            )
            .filter(|data| !data.is_empty())
            .for_each(|data| "REDACTED".clone_into(data));
    }
    output::yaml(&config)
}

/// Hides secrets in fields of other programs: passwords, the data of `auth-provider`, and variables of `exec`.
fn hide_others(others: &mut UnknownFields) {
    let hide = |value: &mut Value| *value = "REDACTED".into();
    if let Some(password) = others.get_mut("password") {
        hide(password);
    }
    if let Some(kept) = others
        .get_mut("auth-provider")
        .and_then(|provider| provider.get_mut("config")?.as_object_mut())
    {
        kept.values_mut().for_each(hide);
    }
    let variables = others
        .get_mut("exec")
        .and_then(|exec| exec.get_mut("env")?.as_array_mut());
    for variable in variables.into_iter().flatten() {
        if let Some(value) = variable.get_mut("value") {
            hide(value);
        }
    }
}

fn contexts(config: &Config, show_headers: bool, names_only: bool) -> String {
    if names_only {
        return config
            .contexts
            .iter()
            .map(|named| format!("{}\n", named.name))
            .collect();
    }
    let mut table = Table::new(["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"]);
    table.show_headers = show_headers;
    for named in &config.contexts {
        let star = if named.name == config.current_context {
            "*"
        } else {
            ""
        };
        let context = &named.context;
        table.push(
            [
                star,
                &named.name,
                &context.cluster,
                &context.user,
                &context.namespace,
            ]
            .map(str::to_owned),
        );
    }
    table.render()
}

fn context_entries(config: &Config) -> impl Iterator<Item = Value> {
    config.contexts.iter().map(|named| {
        json!({
            "name": named.name,
            "current": named.name == config.current_context,
            "cluster": non_empty(&named.context.cluster),
            "user": non_empty(&named.context.user),
            "namespace": non_empty(&named.context.namespace),
        })
    })
}

fn use_context(mut config: Config, name: &str, ctx: &Context) -> anyhow::Result<()> {
    if config.context(name).is_none() {
        let names: Vec<&str> = config.contexts.iter().map(|named| named.name.as_str()).collect();
        bail!(
            "no context exists with the name: \"{name}\" in {}; there are: {}",
            ctx.config_path().display(),
            names.join(", ")
        );
    }
    name.clone_into(&mut config.current_context);
    config.save(ctx.config_path())?;
    output::write(&format!("Switched to context \"{name}\".\n"))
}

fn delete_context(mut config: Config, name: &str, ctx: &Context) -> anyhow::Result<()> {
    let path = ctx.config_path();
    if config.context(name).is_none() {
        bail!("cannot delete context {name}, not in {}", path.display());
    }
    config.contexts.retain(|named| named.name != name);
    config.save(path)?;
    if config.current_context == name {
        eprintln!(
            "warning: this removed your active context, use \"skep config use-context\" to select a different one"
        );
    }
    output::write(&format!("deleted context {name} from {}\n", path.display()))
}

fn set_context(mut config: Config, change: SetContext, ctx: &Context) -> anyhow::Result<()> {
    let name = change.name.unwrap_or_else(|| config.current_context.clone());
    if name.is_empty() {
        bail!("no current context is set");
    }
    let there = config.context(&name).is_some();
    let context = config.context_mut(&name);
    let given = [
        (&mut context.cluster, change.cluster),
        (&mut context.user, change.user),
        (&mut context.namespace, ctx.options().namespace.clone()),
    ];
    for (field, value) in given {
        if let Some(value) = value {
            *field = value;
        }
    }
    config.save(ctx.config_path())?;
    let done = if there { "modified" } else { "created" };
    output::write(&format!("Context \"{name}\" {done}.\n"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    fn two_clusters() -> Config {
        let mut config = Config::default();
        config.set_cluster("local", "unix:///run/skep.sock", "s3cret");
        config.set_cluster("far", "http://10.0.0.1:7443", "");
        config.context_mut("far").namespace = "shop".into();
        config
    }

    #[test]
    fn contexts_are_listed_with_a_star_at_the_current_one() {
        expect![[r#"
            CURRENT   NAME    CLUSTER   AUTHINFO   NAMESPACE
            *         local   local     local      
                      far     far       far        shop
        "#]]
        .assert_eq(&contexts(&two_clusters(), true, false));
    }

    #[test]
    fn a_view_hides_tokens_by_default() {
        assert!(!view(two_clusters(), false, false).unwrap().contains("s3cret"));
        assert!(view(two_clusters(), true, false).unwrap().contains("s3cret"));
    }

    #[test]
    fn a_view_hides_the_secrets_of_other_programs() {
        let text = json!({ "name": "me", "user": {
            "password": "s3cret",
            "auth-provider": { "name": "oidc", "config": { "id-token": "s3cret" } },
            "exec": { "command": "login", "env": [{ "name": "KEY", "value": "s3cret" }] },
        } });
        let mut config = two_clusters();
        config.users = vec![serde_json::from_value(text).unwrap()];
        let shown = view(config, false, false).unwrap();
        assert!(
            shown.contains("command: login") && !shown.contains("s3cret"),
            "{shown}"
        );
    }

    #[test]
    fn a_small_view_has_only_what_the_current_context_needs() {
        assert!(!view(two_clusters(), false, true).unwrap().contains("far"));
    }
}
