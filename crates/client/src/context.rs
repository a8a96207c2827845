//! [`Context`]: what every operation needs: the connection, the namespace, and a [`Reporter`].

use std::{
    collections::BTreeSet,
    fmt::Display,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use anyhow::{anyhow, bail};
use skep_api::Kind;
use skep_grpc::cluster_client::ClusterClient;
use skep_proto::InfoRequest;
use skep_sys::Locked;
use tokio::sync::OnceCell;
use tonic::service::interceptor::InterceptedService;

use crate::{
    Meter, Reporter,
    config::{ClusterEntry, Config, UserEntry},
    connection::{Authorization, Connection},
    local,
    target::Target,
};

/// The largest response that is accepted, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 256 << 20;

/// A client of the service `Cluster`; cheap to clone.
pub type Client = ClusterClient<Connection>;

/// Overrides of the config file.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The config file, instead of [`Config::default_path`].
    pub config: Option<PathBuf>,
    /// The context, instead of the current one.
    pub context: Option<String>,
    /// The namespace, instead of the context's.
    pub namespace: Option<String>,
    /// The only server to connect to.
    pub server: Option<String>,
    /// The user to impersonate.
    pub as_user: Option<String>,
    /// The groups of the impersonated user.
    pub as_group: Vec<String>,
    /// Zero for none.
    pub request_timeout: Duration,
}

/// The environment of an operation. Connects when the client is first used.
#[derive(Debug)]
pub struct Context {
    options: Options,
    config_path: PathBuf,
    config: Option<Arc<Config>>,
    namespace: String,
    connection: OnceCell<Connection>,
    reporter: Arc<dyn Reporter>,
    /// See [`Context::warn_once`].
    warnings: Arc<Mutex<BTreeSet<String>>>,
}

impl Context {
    /// Reads the config file.
    ///
    /// # Errors
    /// If it cannot be read, or does not have the context of `--context`.
    pub fn new(options: Options, reporter: Arc<dyn Reporter>) -> anyhow::Result<Self> {
        let config_path = options.config.clone().unwrap_or_else(Config::default_path);
        let config = Config::load(&config_path)?.map(Arc::new);
        Self::of(options, config_path, config, reporter)
    }

    /// The same flags and config, with another `--context`.
    ///
    /// # Errors
    /// If the config has no such context.
    pub fn with_context(&self, name: &str) -> anyhow::Result<Self> {
        let options = Options {
            context: Some(name.to_owned()),
            ..self.options.clone()
        };
        Self::of(
            options,
            self.config_path.clone(),
            self.config.clone(),
            self.reporter.clone(),
        )
    }

    /// The same connection, with another receiver of its output.
    #[must_use]
    pub fn with_reporter(&self, reporter: Arc<dyn Reporter>) -> Self {
        Self {
            options: self.options.clone(),
            reporter,
            ..self.with_default_namespace(&self.namespace)
        }
    }

    /// See [`Reporter::plan`].
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn print_plan(&self, text: &str, json: &dyn Fn() -> String) -> anyhow::Result<()> {
        self.reporter.plan(text, json)
    }

    /// The same connection, as if the context had this namespace and `--namespace` was not given.
    #[must_use]
    pub fn with_default_namespace(&self, namespace: &str) -> Self {
        Self {
            options: Options {
                namespace: None,
                ..self.options.clone()
            },
            config_path: self.config_path.clone(),
            config: self.config.clone(),
            namespace: namespace.to_owned(),
            connection: self.connection.clone(),
            reporter: self.reporter.clone(),
            warnings: self.warnings.clone(),
        }
    }

    fn of(
        options: Options,
        config_path: PathBuf,
        config: Option<Arc<Config>>,
        reporter: Arc<dyn Reporter>,
    ) -> anyhow::Result<Self> {
        let mut context = Self {
            options,
            config_path,
            config,
            namespace: String::new(),
            connection: OnceCell::new(),
            reporter,
            warnings: Arc::default(),
        };
        context.namespace = context.choose_namespace()?;
        Ok(context)
    }

    /// The same, with the config as it is in its file now, and a new connection.
    ///
    /// # Errors
    /// If the config cannot be read.
    pub fn reloaded(&self) -> anyhow::Result<Self> {
        Self::new(self.options.clone(), self.reporter.clone())
    }

    /// The timeout of a request; `None` for none.
    pub fn request_timeout(&self) -> Option<Duration> {
        Some(self.options.request_timeout).filter(|timeout| !timeout.is_zero())
    }

    /// The connected client.
    ///
    /// # Errors
    /// If no cluster is configured, or the server cannot be reached.
    pub async fn client(&self) -> anyhow::Result<Client> {
        let client = ClusterClient::new(self.connection().await?);
        Ok(client.max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// The connection, for other services.
    ///
    /// # Errors
    /// As for [`Self::client`].
    pub async fn connection(&self) -> anyhow::Result<Connection> {
        self.connection.get_or_try_init(|| self.connect()).await.cloned()
    }

    /// The namespace: `--namespace`, else the context's, else `default`.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// True if `--namespace` was given.
    pub fn namespace_is_given(&self) -> bool {
        self.options.namespace.is_some()
    }

    /// The overrides of the config file.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Path of the config file, which need not exist.
    pub fn config_path(&self) -> &Path {
        &self.config_path
    }

    /// The config; empty if the file does not exist.
    pub fn config(&self) -> Config {
        self.config.as_deref().cloned().unwrap_or_default()
    }

    /// Reports a result: whole lines.
    ///
    /// # Errors
    /// If nobody reads them any more.
    pub fn print(&self, text: &str) -> anyhow::Result<()> {
        self.reporter.print(text)
    }

    /// Reports progress or advice: a line without its end.
    pub fn note(&self, line: impl Display) {
        self.reporter.note(&line.to_string());
    }

    /// See [`Reporter::takes_flags`].
    pub fn takes_flags(&self) -> bool {
        self.reporter.takes_flags()
    }

    /// See [`Reporter::redact`].
    pub fn redact(&self, message: &str) -> String {
        self.reporter.redact(message)
    }

    /// Reports a warning.
    pub fn warn(&self, line: impl Display) {
        self.note(format_args!("Warning: {line}"));
    }

    /// Reports a server's warning unless it was reported before, as kubectl does: a dry run and the write after it get the same ones.
    pub(crate) fn warn_once(&self, line: &str) {
        if self.warnings.locked().insert(line.to_owned()) {
            self.warn(line);
        }
    }

    /// See [`Reporter::spinner`].
    pub fn spinner(&self, label: &str) -> Box<dyn Send> {
        self.reporter.spinner(label)
    }

    /// Starts to report the progress of a transfer.
    pub fn meter(&self, label: &str) -> Meter {
        self.reporter.meter(label)
    }

    /// Updates the cluster's server addresses in the config, if it is reached with TLS and they have changed. The first one
    /// stays first while it is valid.
    ///
    /// # Errors
    /// If the config cannot be written.
    pub fn remember_servers(&self, servers: Vec<String>) -> anyhow::Result<()> {
        let mut config = self.config();
        let name = self
            .options
            .context
            .clone()
            .unwrap_or_else(|| config.current_context.clone());
        let cluster_name = config
            .context(&name)
            .map_or_default(|context| context.cluster.clone());
        let given = self.options.server.is_some();
        let Some(cluster) = config
            .cluster_mut(&cluster_name)
            .filter(|cluster| cluster.server.starts_with("https://"))
        else {
            return Ok(());
        };
        if given || !cluster.set_servers(servers) {
            return Ok(());
        }
        config.save(&self.config_path)
    }

    fn choose_namespace(&self) -> anyhow::Result<String> {
        if let Some(namespace) = &self.options.namespace {
            return Ok(namespace.clone());
        }
        let config = self.config.as_ref();
        let namespace = match (&self.options.context, config) {
            (Some(name), _) => self.named_context(name)?.namespace,
            (None, Some(config)) => {
                config
                    .context(&config.current_context)
                    .cloned()
                    .unwrap_or_default()
                    .namespace
            }
            (None, None) => String::new(),
        };
        Ok(if namespace.is_empty() {
            "default".to_owned()
        } else {
            namespace
        })
    }

    fn named_context(&self, name: &str) -> anyhow::Result<crate::config::ContextEntry> {
        let context = self
            .config
            .as_ref()
            .and_then(|config| config.context(name))
            .cloned();
        context.ok_or_else(|| {
            anyhow!(
                "context \"{name}\" does not exist in {}",
                self.config_path.display()
            )
        })
    }

    /// The servers to connect to, and the credentials.
    fn target(&self) -> anyhow::Result<Target> {
        let config = self.config();
        let name = self.options.context.as_ref().unwrap_or(&config.current_context);
        let context = config.context(name).cloned().unwrap_or_default();
        let user = config.user(&context.user).cloned().unwrap_or_default();
        let cluster = config.cluster(&context.cluster).cloned().unwrap_or_default();
        if let Some(server) = &self.options.server {
            // Credentials are only sent to the servers for which they are configured.
            let known = cluster.server == *server || cluster.other_servers.contains(server);
            return if known {
                Target::new(std::slice::from_ref(server), &cluster, &user)
            } else {
                Target::new(
                    std::slice::from_ref(server),
                    &ClusterEntry::default(),
                    &UserEntry::default(),
                )
            };
        }
        if config.contexts.is_empty() {
            self.check_no_file_is_named()?;
            return Ok(Target::socket(&local::server_socket(Path::new(local::DATA_DIR))?));
        }
        if name.is_empty() {
            bail!("no context is chosen: choose one with `skep config use-context NAME`");
        }
        if config.context(name).is_none() {
            bail!(
                "context \"{name}\" does not exist in {}",
                self.config_path.display()
            );
        }
        if cluster.server.is_empty() {
            bail!(
                "context \"{name}\" names the cluster \"{}\", which has no server",
                context.cluster
            );
        }
        let servers: Vec<String> = std::iter::once(&cluster.server)
            .chain(&cluster.other_servers)
            .cloned()
            .collect();
        Target::new(&servers, &cluster, &user)
    }

    /// Only a user who has named no config of their own means this machine's cluster. skep's image names one in the data directory.
    fn check_no_file_is_named(&self) -> anyhow::Result<()> {
        let path = &self.config_path;
        if *path == Config::default_path() || path.parent() == Some(Path::new(local::DATA_DIR)) {
            return Ok(());
        }
        let fault = if path.exists() {
            "has no context"
        } else {
            "does not exist"
        };
        bail!(
            "the config file {} {fault}: correct --config or SKEP_CONFIG, or leave both out for this machine's cluster",
            path.display()
        )
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let target = self.target()?;
        let authorization = Authorization::new(
            &target.token,
            self.options.as_user.as_ref(),
            &self.options.as_group,
        )?;
        let channel = target.channel(self.options.request_timeout).await?;
        let connection = InterceptedService::new(channel, authorization);
        if self.options.as_user.is_some() {
            // An older server would ignore the header, and act with the caller's own permissions.
            let needed = Kind::Role.since();
            if ClusterClient::new(connection.clone())
                .info(InfoRequest {})
                .await?
                .get_ref()
                .format
                < needed
            {
                bail!("--as needs all servers at format {needed}: upgrade them first");
            }
        }
        Ok(connection)
    }
}
