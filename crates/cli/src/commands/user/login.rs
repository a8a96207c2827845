//! `skep user password`, `sessions` and `sign-out`: the logins of the dashboard.

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use anyhow::ensure;
use clap::Args;
use serde_json::{Value, json};
use skep_api::Time;
use skep_client::{Context, text::read_text};
use skep_grpc::dashboard_client::DashboardClient;
use skep_proto::{
    BrowserSession, ListSessionsRequest, RevokeSessionsRequest, SetPasswordRequest,
    revoke_sessions_request::Which,
};
use tonic::{Code, Status};

use crate::{
    output::{self, ListOutput, Table, non_empty},
    secret_input,
};

#[derive(Args, Debug)]
pub(super) struct Password {
    /// Name of the user
    pub name: String,
    /// A group of the user; may be repeated [default: those of the present password]
    #[arg(long, value_delimiter = ',')]
    group: Option<Vec<String>>,
    /// Read the password from the first line of this file [default: the terminal or standard input]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Remove the password
    #[arg(long, conflicts_with_all = ["group", "password_file"])]
    remove: bool,
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(super) struct SignOut {
    /// All sessions of this user, named as in `skep user sessions`
    name: Option<String>,
    /// Only this session
    #[arg(long, value_name = "ID")]
    session: Option<String>,
    /// The sessions of all users
    #[arg(long)]
    all: bool,
}

impl Password {
    pub(super) async fn run(self, ctx: &Context) -> anyhow::Result<()> {
        let name = &self.name;
        if !self.remove {
            return set_password(ctx, name, self.group.as_deref(), self.password_file.as_deref()).await;
        }
        let request = SetPasswordRequest {
            user: name.clone(),
            ..SetPasswordRequest::default()
        };
        ensure!(
            send(ctx, request).await?,
            "user {name} has no password: check the spelling with `skep user list`"
        );
        output::write(&format!("password of user {name} removed\n"))
    }
}

impl SignOut {
    pub(super) async fn run(self, ctx: &Context) -> anyhow::Result<()> {
        let which = self.name.map(Which::User).or(self.session.map(Which::Id));
        let request = RevokeSessionsRequest {
            which: which.or(Some(Which::All(self.all))),
        };
        let answer = DashboardClient::new(ctx.connection().await?)
            .revoke_sessions(request)
            .await;
        let revoked = answer.map_err(explain)?.into_inner().revoked;
        ensure!(
            revoked > 0 || self.all,
            "there is no such session: `skep user sessions` lists them"
        );
        output::write(&format!("sessions revoked: {revoked}\n"))
    }
}

/// Without `groups`, the user keeps those of the present password.
pub(super) async fn set_password(
    ctx: &Context,
    user: &str,
    groups: Option<&[String]>,
    file: Option<&Path>,
) -> anyhow::Result<()> {
    let request = SetPasswordRequest {
        user: user.to_owned(),
        password: Some(read_password(file)?),
        groups: groups.unwrap_or_default().to_vec(),
        keep_groups: groups.is_none(),
    };
    let outcome = if send(ctx, request).await? {
        "replaced"
    } else {
        "created"
    };
    output::write(&format!("password of user {user} {outcome}\n"))
}

pub(super) async fn sessions(args: ListOutput, ctx: &Context) -> anyhow::Result<()> {
    let answer = DashboardClient::new(ctx.connection().await?)
        .list_sessions(ListSessionsRequest {})
        .await;
    let sessions = answer.map_err(explain)?.into_inner().sessions;
    if let Some(format) = args.format {
        return output::write_list(format, sessions.iter().map(entry));
    }
    let mut table = Table::new(["ID", "USER", "METHOD", "ADDRESS", "CREATED", "EXPIRES"]);
    for session in sessions {
        table.push([
            session.id,
            session.user.replace(char::is_control, " "),
            session.method,
            session.address,
            time(session.created_millis),
            time(session.expires_millis),
        ]);
    }
    output::write(&table.render())
}

fn entry(session: &BrowserSession) -> Value {
    json!({
        "id": session.id,
        "user": session.user,
        "method": session.method,
        "address": non_empty(&session.address),
        "userAgent": non_empty(&session.user_agent),
        "created": time(session.created_millis),
        "expires": time(session.expires_millis),
    })
}

fn time(millis: i64) -> String {
    Time::from_millis(millis).whole_secs().to_string()
}

/// True if the user had a password.
async fn send(ctx: &Context, request: SetPasswordRequest) -> anyhow::Result<bool> {
    let answer = DashboardClient::new(ctx.connection().await?)
        .set_password(request)
        .await;
    Ok(answer.map_err(explain)?.into_inner().had_password)
}

fn read_password(file: Option<&Path>) -> anyhow::Result<String> {
    let text = match file.filter(|path| *path != Path::new("-")) {
        Some(path) => read_text(path)?,
        None if io::stdin().is_terminal() => {
            let first = secret_input::typed("Password: ")?;
            ensure!(
                secret_input::typed("The same again: ")? == first,
                "the two passwords differ: nothing was changed"
            );
            first
        }
        None => secret_input::line()?,
    };
    Ok(text
        .trim_start_matches('\u{feff}')
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned())
}

fn explain(status: Status) -> anyhow::Error {
    match status.code() {
        Code::Unimplemented => {
            anyhow::anyhow!("the server is too old for passwords and sessions: upgrade it")
        }
        _ => status.into(),
    }
}
