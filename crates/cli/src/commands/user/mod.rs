//! `skep user`: a user is a certificate or a password, and the bindings that name it.

mod confinement;
mod login;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_api::{FromValue, Kind, RoleBinding, Subject, convert::struct_from_value};
use skep_client::{
    Context, ResourceId,
    config::{Config, entries},
    reads::{self, Listing},
    writes::{delete_if_present, write_options},
};
use skep_grpc::trust_client::TrustClient;
use skep_pki::{Certificate, KeyPairFile};
use skep_proto::{
    ApplyRequest, DeleteRequest, IssueUserRequest, RevokeCertificateRequest,
    revoke_certificate_request::Which,
};

use crate::{
    args::write::{DryRun, Validate},
    duration,
    output::{self, ListOutput, Table},
};

/// Begins the names of the bindings that `add` creates.
const BINDING_PREFIX: &str = "skep:user:";
/// The table's namespace of a ClusterRoleBinding.
const ALL_NAMESPACES: &str = "<all>";

/// Arguments of `skep user`.
#[derive(Args, Debug)]
pub(crate) struct UserArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Give a user roles, and write a kubeconfig with a new certificate or set a password
    Add(Add),
    /// List the users that bindings name, with their roles
    #[command(visible_alias = "ls")]
    List(ListOutput),
    /// Set or remove a user's password for the dashboard, and sign the user out
    Password(login::Password),
    /// List the browsers that are signed in to the dashboard
    Sessions(ListOutput),
    /// Revoke sessions of the dashboard
    SignOut(login::SignOut),
    /// Revoke a user's certificates, password and sessions, and delete the bindings that `add` has created
    #[command(visible_alias = "rm")]
    Remove {
        /// Name of the user
        name: String,
    },
}

#[derive(Args, Debug)]
struct Add {
    /// Name of the user
    name: String,
    /// view, edit, admin, cluster-admin or any other role; may be repeated
    #[arg(long, value_delimiter = ',', required_unless_present = "group")]
    role: Vec<String>,
    /// Grant the roles in the whole cluster instead of the namespace
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// A group of the user; may be repeated
    #[arg(long, value_delimiter = ',')]
    group: Vec<String>,
    /// Lifetime of the certificate [default and most: a year]
    #[arg(long, value_parser = duration::parse)]
    duration: Option<Duration>,
    /// The kubeconfig to write; it must not exist [default: NAME.kubeconfig]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Read a password for the dashboard from the terminal or standard input, instead of writing a kubeconfig
    #[arg(long, conflicts_with_all = ["file", "duration"])]
    password: bool,
}

/// Runs the subcommand.
///
/// # Errors
/// If a name or role is invalid, the file cannot be written, or the server refuses.
pub(crate) async fn run(args: UserArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Add(args) => add(&args, ctx).await?,
        Action::List(args) => list(args, ctx).await?,
        Action::Password(args) => {
            check_name(&args.name)?;
            args.run(ctx).await?;
        }
        Action::Sessions(args) => login::sessions(args, ctx).await?,
        Action::SignOut(args) => args.run(ctx).await?,
        Action::Remove { name } => remove(&name, ctx).await?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn add(args: &Add, ctx: &Context) -> anyhow::Result<()> {
    check_name(&args.name)?;
    if let Some(group) = args.group.iter().find(|group| group.starts_with("system:")) {
        bail!(
            "--group {group}: groups that begin with system: are reserved; `--role cluster-admin -A` makes an administrator"
        );
    }
    let path = args
        .file
        .clone()
        .unwrap_or_else(|| format!("{}.kubeconfig", args.name).into());
    ensure!(
        args.password || !path.exists(),
        "{} exists: remove it, or name another file with --file",
        path.display()
    );
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    let mut roles = Vec::new();
    for role in &args.role {
        roles.push(find_role(ctx, namespace, role).await?);
    }
    confinement::warn(ctx, namespace, &args.name, &roles).await?;
    if args.password {
        login::set_password(ctx, &args.name, Some(&args.group), None).await?;
        for role in &roles {
            bind(ctx, namespace, &args.name, role).await?;
        }
        return Ok(());
    }
    let (config, certificate) = kubeconfig(args, ctx).await?;
    for role in &roles {
        bind(ctx, namespace, &args.name, role).await?;
    }
    config.save(&path)?;
    let path = path.display();
    let until = certificate.validity.not_after;
    output::write(&format!(
        "wrote {path}, valid until {until}: use it with `kubectl --kubeconfig` or `skep --config`\n"
    ))
}

fn check_name(name: &str) -> anyhow::Result<()> {
    ensure!(
        name != "admin",
        "`admin` is the cluster's first administrator: choose another name, or see `skep cert revoke`"
    );
    ensure!(
        !name.is_empty() && !name.contains(['/', '%', ':']),
        "a user needs a name without /, % and :"
    );
    Ok(())
}

async fn find_role(ctx: &Context, namespace: &str, name: &str) -> anyhow::Result<ResourceId> {
    for kind in [Kind::ClusterRole]
        .into_iter()
        .chain((!namespace.is_empty()).then_some(Kind::Role))
    {
        let id = ResourceId::new(kind, namespace, name);
        if reads::find(ctx, &id).await?.is_some() {
            return Ok(id);
        }
    }
    bail!("--role {name}: there is no such role; `skep get clusterroles,roles` lists them")
}

async fn kubeconfig(args: &Add, ctx: &Context) -> anyhow::Result<(Config, Certificate)> {
    let key = KeyPairFile::generate();
    let request = IssueUserRequest {
        csr_pem: key.csr(),
        name: args.name.clone(),
        groups: args.group.clone(),
        lifetime_seconds: args.duration.map_or(0, |lifetime| lifetime.as_secs().max(1)),
    };
    let issued = TrustClient::new(ctx.connection().await?)
        .issue_user(request)
        .await?
        .into_inner();
    issued
        .servers
        .first()
        .context("the server has no address for users: start it with --listen 127.0.0.1:7443")?;
    let (cluster, user) = entries(&issued, &key);
    let mut config = Config::default();
    let name = format!("{}@skep", args.name);
    config.set_entries(&name, cluster, user);
    ctx.namespace()
        .clone_into(&mut config.context_mut(&name).namespace);
    Ok((config, Certificate::from_pem(&issued.certificate_pem)?))
}

async fn bind(ctx: &Context, namespace: &str, user: &str, role: &ResourceId) -> anyhow::Result<()> {
    let id = binding_id(namespace, format!("{BINDING_PREFIX}{user}:{}", role.name));
    let object = struct_from_value(json!({
        "apiVersion": id.kind.api_version(),
        "kind": id.kind.as_str(),
        "metadata": { "name": id.name, "namespace": namespace },
        "roleRef": { "kind": role.kind.as_str(), "name": role.name },
        "subjects": [{ "kind": Subject::USER, "name": user }],
    }));
    let options = Some(write_options(Validate::Strict, DryRun::None));
    ctx.client()
        .await?
        .apply(ApplyRequest {
            object,
            options,
            ..ApplyRequest::default()
        })
        .await?;
    let scope = match namespace {
        "" => "the whole cluster".to_owned(),
        namespace => format!("namespace {namespace}"),
    };
    output::write(&format!("user {user} has the role {} in {scope}\n", role.name))
}

async fn list(args: ListOutput, ctx: &Context) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for binding in bindings(ctx).await? {
        let meta = &binding.metadata;
        let scope = if meta.namespace.is_empty() {
            ALL_NAMESPACES
        } else {
            &meta.namespace
        };
        rows.extend(
            users(&binding).map(|user| [user, &binding.role_ref.name, scope, &meta.name].map(str::to_owned)),
        );
    }
    rows.sort();
    if let Some(format) = args.format {
        return output::write_list(format, rows.iter().map(entry));
    }
    let mut table = Table::new(["USER", "ROLE", "NAMESPACE", "BINDING"]);
    rows.into_iter().for_each(|row| table.push(row));
    output::write(&table.render())
}

fn entry([user, role, namespace, binding]: &[String; 4]) -> Value {
    json!({
        "user": user,
        "role": role,
        "namespace": (namespace != ALL_NAMESPACES).then_some(namespace),
        "binding": binding,
    })
}

async fn remove(name: &str, ctx: &Context) -> anyhow::Result<()> {
    check_name(name)?;
    let mut own = bindings(ctx).await?;
    own.retain(|binding| users(binding).any(|user| user == name));
    if own.is_empty() {
        eprintln!("Warning: no binding names the user {name}: check the spelling with `skep user list`");
    }
    let request = RevokeCertificateRequest {
        which: Some(Which::User(name.to_owned())),
    };
    TrustClient::new(ctx.connection().await?)
        .revoke_certificate(request)
        .await?;
    output::write(&format!(
        "certificates of user {name} revoked, with any password and sessions\n"
    ))?;
    for RoleBinding {
        metadata, subjects, ..
    } in own
    {
        let id = binding_id(&metadata.namespace, metadata.name.clone());
        if id.name.starts_with(BINDING_PREFIX) && subjects.len() == 1 {
            delete_if_present(
                ctx,
                DeleteRequest {
                    r#ref: Some(id.to_ref()),
                    uid: metadata.uid,
                    ..DeleteRequest::default()
                },
            )
            .await?;
            output::write(&format!("{id} deleted\n"))?;
        } else {
            eprintln!("Warning: {} {} still names the user", id.kind, metadata.key());
        }
    }
    Ok(())
}

/// The bindings of both kinds, which have the same fields.
async fn bindings(ctx: &Context) -> anyhow::Result<Vec<RoleBinding>> {
    let mut all = Listing::new(Kind::ClusterRoleBinding, "").objects(ctx).await?;
    all.extend(Listing::new(Kind::RoleBinding, "").objects(ctx).await?);
    Ok(all
        .into_iter()
        .map(RoleBinding::from_value)
        .collect::<Result<_, _>>()?)
}

fn binding_id(namespace: &str, name: String) -> ResourceId {
    let kind = if namespace.is_empty() {
        Kind::ClusterRoleBinding
    } else {
        Kind::RoleBinding
    };
    ResourceId::new(kind, namespace, name)
}

fn users(binding: &RoleBinding) -> impl Iterator<Item = &str> {
    let users = binding
        .subjects
        .iter()
        .filter(|subject| subject.kind == Subject::USER);
    users.map(|subject| subject.name.as_str())
}
