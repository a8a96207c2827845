//! `skep token`: creates, lists and revokes join tokens.

use std::{process::ExitCode, time::Duration};

use anyhow::bail;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use skep_api::Time;
use skep_client::Context;
use skep_grpc::trust_client::TrustClient;
use skep_proto::{CreateTokenRequest, JoinRole, ListTokensRequest, RevokeTokenRequest, TokenInfo};

use crate::{
    duration,
    output::{self, ListOutput, Table},
};

/// Arguments of `skep token`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep token create --role agent           for one machine
  skep token create --role agent --uses 20
  skep token create --role server --uses 2 --lifetime 1h
  skep token list
  skep token revoke 0a1b2c3d4e")]
pub(crate) struct TokenArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a token and print it; it cannot be shown again
    Create(CreateArgs),
    /// List the valid tokens, without their secrets
    #[command(visible_alias = "ls")]
    List(ListOutput),
    /// Revoke a token
    #[command(visible_aliases = ["rm", "remove"])]
    Revoke {
        /// Token or its id
        token: String,
    },
}

#[derive(Args, Debug)]
struct CreateArgs {
    /// Role in which machines can join
    #[arg(long, value_enum, default_value = "agent")]
    role: Role,
    /// Lifetime of the token
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "24h")]
    lifetime: Duration,
    /// Number of machines that can join; 0 for any
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    uses: u32,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Role {
    Server,
    Agent,
}

/// Creates, lists or revokes tokens.
///
/// # Errors
/// If the server cannot be reached, or refuses.
pub(crate) async fn run(args: TokenArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut client = TrustClient::new(ctx.connection().await?);
    match args.action {
        Action::Create(args) => {
            let role = match args.role {
                Role::Server => JoinRole::Server,
                Role::Agent => JoinRole::Agent,
            };
            if args.lifetime < Duration::from_secs(1) {
                bail!("--lifetime: a token that lives less than a second lets nobody in: write such as 1h");
            }
            let request = CreateTokenRequest {
                role: role.into(),
                lifetime_seconds: args.lifetime.as_secs(),
                uses: args.uses,
            };
            let token = client.create_token(request).await?.into_inner().token;
            output::write(&format!("{token}\n"))?;
        }
        Action::List(args) => {
            let tokens = client
                .list_tokens(ListTokensRequest {})
                .await?
                .into_inner()
                .tokens;
            match args.format {
                Some(format) => output::write_list(format, tokens.iter().map(entry))?,
                None => output::write(&table(&tokens, Time::from(jiff::Timestamp::now())))?,
            }
        }
        Action::Revoke { token } => {
            let id = token.clone();
            client.revoke_token(RevokeTokenRequest { id }).await?;
            // The secret of a complete token is not printed.
            let shown = token.split('.').nth(2).unwrap_or(&token);
            output::write(&format!("token {shown} revoked\n"))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn table(tokens: &[TokenInfo], now: Time) -> String {
    let mut table = Table::new(["ID", "ROLE", "EXPIRES IN", "USES LEFT", "AGE"]);
    for token in tokens {
        let left = token
            .uses_left
            .map_or_else(|| "any".to_owned(), |left| left.to_string());
        let expires = Time::from_millis(token.expires_millis).since(now);
        let age = now.since(Time::from_millis(token.created_millis));
        table.push([
            token.id.clone(),
            role(token).to_owned(),
            duration::human(expires),
            left,
            duration::human(age),
        ]);
    }
    table.render()
}

fn role(token: &TokenInfo) -> &'static str {
    match token.role() {
        JoinRole::Server => "server",
        JoinRole::Agent => "agent",
        JoinRole::Unspecified => "<unknown>",
    }
}

fn entry(token: &TokenInfo) -> Value {
    json!({
        "id": token.id,
        "role": role(token),
        "usesLeft": token.uses_left,
        "createdAt": Time::from_millis(token.created_millis),
        "expiresAt": Time::from_millis(token.expires_millis),
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn tokens_are_listed_without_their_secrets() {
        let token = TokenInfo {
            id: "0a1b2c3d4e".to_owned(),
            role: JoinRole::Server.into(),
            expires_millis: 3_600_000,
            uses_left: Some(2),
            created_millis: 0,
        };
        expect![[r"
            ID           ROLE     EXPIRES IN   USES LEFT   AGE
            0a1b2c3d4e   server   50m          2           10m
        "]]
        .assert_eq(&table(&[token], Time::from_secs(600)));
    }

    #[test]
    fn an_entry_has_typed_values() {
        let token = TokenInfo {
            id: "0a1b2c3d4e".to_owned(),
            role: JoinRole::Agent.into(),
            expires_millis: 3_600_000,
            uses_left: Some(2),
            created_millis: 0,
        };
        let expected = json!({
            "id": "0a1b2c3d4e",
            "role": "agent",
            "usesLeft": 2,
            "createdAt": "1970-01-01T00:00:00Z",
            "expiresAt": "1970-01-01T01:00:00Z",
        });
        assert_eq!(entry(&token), expected);
    }
}
