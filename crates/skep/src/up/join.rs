//! Follows a line of `skep invite`, and gets the certificate of the node.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use skep_agent::{AgentConfig, TlsFiles};
use skep_client::target::Target;
use skep_grpc::trust_client::TrustClient;
use skep_pki::{Bundle, Credentials, EnrollError, Token};
use skep_proto::IssueNodeRequest;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::{
    args::UpArgs,
    record::{Record, Role},
};
use crate::daemon::read_token;

/// The directory of the node's key until it has joined: a failed attempt leaves no agent's directory behind.
const JOINING: &str = "joining";

/// How long a server may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

const PAUSE: Duration = Duration::from_secs(1);

/// A join line that has not been followed yet.
pub(super) struct JoinLine {
    pub(super) role: Role,
    pub(super) token: Token,
}

impl JoinLine {
    /// `None` without `--join`, and if the machine has already joined in this role: the line's addresses are only hints then.
    ///
    /// # Errors
    /// If the line is incomplete, or the machine belongs to another cluster.
    pub(super) fn pending(args: &UpArgs, record: &Record, data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let has_joined = record.role.is_some();
        if args.join.is_empty() || has_joined && skep_server::server_name_in(data_dir).is_some() {
            return Ok(None);
        }
        let token = match &args.token_file {
            Some(file) => read_token(file, has_joined)?,
            None => args.token.clone(),
        };
        let token: Token = match token {
            Some(token) => token.parse().context("copy the whole line of `skep invite`")?,
            None if has_joined => return Ok(None),
            None => bail!(
                "--join needs --token: copy the whole line that `skep invite` prints on a machine of the cluster"
            ),
        };
        if token.id() == record.token_id {
            return Ok(None);
        }
        let line = Self {
            role: args.role.unwrap_or_default(),
            token,
        };
        line.check_machine(record, data_dir)?;
        Ok(Some(line))
    }

    fn check_machine(&self, record: &Record, data_dir: &Path) -> anyhow::Result<()> {
        let node = Credentials::load(&TlsFiles::in_data_dir(&data_dir.join("agent")).dir)?;
        let is_foreign = |node: &Credentials| node.bundle().hashes().all(|ca| ca != self.token.ca());
        let has_own = (record.role.is_none() || record.is_first)
            && skep_server::holds_cluster(&data_dir.join("server"))?;
        ensure!(
            !has_own && !node.as_ref().is_some_and(is_foreign),
            "this machine belongs to another cluster: `skep reset --data-dir {}` takes it off that one, with its pods and data",
            data_dir.display()
        );
        ensure!(
            node.is_none() || self.role != Role::Witness,
            "this machine is a node, and a witness runs no pods: join with --role server, or drain it and run `skep reset`"
        );
        Ok(())
    }

    /// Gets the node's certificate with the token, unless it has one.
    pub(super) async fn join_as_node(
        &self,
        servers: &[String],
        agent: &AgentConfig,
        data_dir: &Path,
    ) -> anyhow::Result<()> {
        let files = TlsFiles::in_data_dir(&agent.data_dir);
        if files.has_joined() {
            return Ok(());
        }
        let key = Credentials::key_to_join(&data_dir.join(JOINING))?;
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let joined = loop {
            match skep_pki::join(&agent.wire, servers, &self.token, &key, &agent.node_name, "").await {
                Err(EnrollError::Unreachable(why)) if Instant::now() < deadline => {
                    tracing::warn!(why, "no server answers: is its TCP port open for this machine?");
                    sleep(5 * PAUSE).await;
                }
                joined => break joined.context("cannot join")?,
            }
        };
        joined.credentials.save(&files.dir)?;
        files.remember_servers(&[servers, &joined.servers].concat())?;
        Ok(fs::remove_dir_all(data_dir.join(JOINING))?)
    }
}

/// Gets the node's certificate from the server in the same process, unless it has one. Waits for a quorum.
pub(super) async fn certify_own_node(socket: PathBuf, name: String, files: TlsFiles) -> anyhow::Result<()> {
    if files.has_joined() {
        return Ok(());
    }
    let key = Credentials::key_to_join(&files.dir)?;
    let request = IssueNodeRequest {
        csr_pem: key.csr(),
        name,
    };
    let mut trust = TrustClient::new(Target::socket(socket).channel(Duration::ZERO).await?);
    let issued = loop {
        match trust.issue_node(request.clone()).await {
            Err(status) if status.code() == Code::Unavailable => {
                tracing::warn!(why = status.message(), "the node has no certificate yet");
                sleep(PAUSE).await;
            }
            issued => break issued?.into_inner(),
        }
    };
    let bundle = Bundle::from_pem(&issued.ca_bundle_pem)?;
    Ok(Credentials::new(key, &issued.certificate_pem, bundle)?.save(&files.dir)?)
}
