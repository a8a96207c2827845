//! [`Context`]: what every command needs: the connection, the namespace, and the global flags.

use std::{
    io::IsTerminal,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{anyhow, bail};
use skep_api::Kind;
use skep_grpc::cluster_client::ClusterClient;
use skep_proto::InfoRequest;
use tokio::sync::OnceCell;
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

use crate::{
    cli::Globals,
    config::{ClusterEntry, Config, UserEntry},
    target::Target,
};

/// The largest response that is accepted, in bytes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 256 << 20;

/// A connection to a server; cheap to clone.
pub(crate) type Connection = InterceptedService<Channel, Authorization>;

/// A client of the service `Cluster`; cheap to clone.
pub(crate) type Client = ClusterClient<Connection>;

/// The environment of a command. Connects when the client is first used.
#[derive(Debug)]
pub(crate) struct Context {
    globals: Globals,
    config_path: PathBuf,
    config: Option<Arc<Config>>,
    namespace: String,
    connection: OnceCell<Connection>,
}

impl Context {
    /// Reads the config file.
    ///
    /// # Errors
    /// If it cannot be read, or does not have the context of `--context`.
    pub(crate) fn new(globals: Globals) -> anyhow::Result<Self> {
        let config_path = globals.config.clone().unwrap_or_else(Config::default_path);
        let config = Config::load(&config_path)?.map(Arc::new);
        Self::of(globals, config_path, config)
    }

    /// The same flags and config, with another `--context`.
    ///
    /// # Errors
    /// If the config has no such context.
    pub(crate) fn with_context(&self, name: &str) -> anyhow::Result<Self> {
        let globals = Globals {
            context: Some(name.to_owned()),
            ..self.globals.clone()
        };
        Self::of(globals, self.config_path.clone(), self.config.clone())
    }

    fn of(globals: Globals, config_path: PathBuf, config: Option<Arc<Config>>) -> anyhow::Result<Self> {
        let mut context = Self {
            globals,
            config_path,
            config,
            namespace: String::new(),
            connection: OnceCell::new(),
        };
        context.namespace = context.choose_namespace()?;
        Ok(context)
    }

    /// The timeout of a request; `None` for none.
    pub(crate) fn request_timeout(&self) -> Option<std::time::Duration> {
        Some(self.globals.request_timeout).filter(|timeout| !timeout.is_zero())
    }

    /// The connected client.
    ///
    /// # Errors
    /// If no cluster is configured, or the server cannot be reached.
    pub(crate) async fn client(&self) -> anyhow::Result<Client> {
        let client = ClusterClient::new(self.connection().await?);
        Ok(client.max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// The connection, for other services.
    ///
    /// # Errors
    /// As for [`Self::client`].
    pub(crate) async fn connection(&self) -> anyhow::Result<Connection> {
        self.connection.get_or_try_init(|| self.connect()).await.cloned()
    }

    /// The namespace: `--namespace`, else the context's, else `default`.
    pub(crate) fn namespace(&self) -> &str {
        &self.namespace
    }

    /// True if `--namespace` was given.
    pub(crate) fn namespace_is_given(&self) -> bool {
        self.globals.namespace.is_some()
    }

    pub(crate) fn globals(&self) -> &Globals {
        &self.globals
    }

    /// Path of the config file, which need not exist.
    pub(crate) fn config_path(&self) -> &Path {
        &self.config_path
    }

    /// The config; empty if the file does not exist.
    pub(crate) fn config(&self) -> Config {
        self.config.as_deref().cloned().unwrap_or_default()
    }

    /// True if the output should be coloured: a terminal, and no `NO_COLOR`, `--no-color` or `TERM=dumb`.
    pub(crate) fn color(&self) -> bool {
        let refused =
            |name| std::env::var_os(name).is_some_and(|value: std::ffi::OsString| !value.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        !self.globals.no_color && !refused("NO_COLOR") && !dumb && std::io::stdout().is_terminal()
    }

    /// Updates the cluster's server addresses in the config, if it is reached with TLS and they have changed. The first one
    /// stays first while it is valid.
    ///
    /// # Errors
    /// If the config cannot be written.
    pub(crate) fn remember_servers(&self, servers: Vec<String>) -> anyhow::Result<()> {
        let mut config = self.config();
        let name = self
            .globals
            .context
            .clone()
            .unwrap_or_else(|| config.current_context.clone());
        let cluster_name = config
            .context(&name)
            .map(|context| context.cluster.clone())
            .unwrap_or_default();
        let given = self.globals.server.is_some();
        let Some(cluster) = config
            .cluster_mut(&cluster_name)
            .filter(|cluster| cluster.server.starts_with("https://"))
        else {
            return Ok(());
        };
        if given || servers.is_empty() || !cluster.set_servers(servers) {
            return Ok(());
        }
        config.save(&self.config_path)
    }

    fn choose_namespace(&self) -> anyhow::Result<String> {
        if let Some(namespace) = &self.globals.namespace {
            return Ok(namespace.clone());
        }
        let config = self.config.as_ref();
        let namespace = match (&self.globals.context, config) {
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
        let name = self.globals.context.as_ref().unwrap_or(&config.current_context);
        let context = config.context(name).cloned().unwrap_or_default();
        let user = config.user(&context.user).cloned().unwrap_or_default();
        let cluster = config.cluster(&context.cluster).cloned().unwrap_or_default();
        if let Some(server) = &self.globals.server {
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
            bail!("no cluster is configured: run `skep up` on this machine first, or name one with --server");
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

    async fn connect(&self) -> anyhow::Result<Connection> {
        let target = self.target()?;
        let authorization = Authorization::new(&target.token, &self.globals)?;
        let channel = target.channel(self.globals.request_timeout).await?;
        let connection = InterceptedService::new(channel, authorization);
        if self.globals.as_user.is_some() {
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

/// Adds the bearer token and the headers of impersonation to every call.
#[derive(Clone, Debug)]
pub(crate) struct Authorization(Vec<(&'static str, MetadataValue<Ascii>)>);

impl Authorization {
    fn new(token: &str, globals: &Globals) -> anyhow::Result<Self> {
        if globals.as_user.is_none() && !globals.as_group.is_empty() {
            bail!("--as-group needs a user: add --as NAME");
        }
        let bearer = (!token.is_empty()).then(|| format!("Bearer {token}"));
        let sources = [
            ("authorization", "the config's token", bearer.as_slice()),
            ("impersonate-user", "--as", globals.as_user.as_slice()),
            ("impersonate-group", "--as-group", globals.as_group.as_slice()),
        ];
        let mut headers = Vec::new();
        for (name, origin, texts) in sources {
            for text in texts {
                let mut value: MetadataValue<Ascii> =
                    text.parse().map_err(|_| anyhow!("{origin} is not plain text"))?;
                value.set_sensitive(true);
                headers.push((name, value));
            }
        }
        Ok(Self(headers))
    }
}

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        for (name, value) in &self.0 {
            request.metadata_mut().append(*name, value.clone());
        }
        Ok(request)
    }
}
