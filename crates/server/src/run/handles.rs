//! Builds the parts of a server, from the store upwards, and gives each the handles that it uses.

use std::sync::{Arc, OnceLock};

use skep_store::Vault;

use crate::{
    ServerConfig, ServerError,
    agent_registry::{Agents, Leases, PendingHeartbeats, Registry, ReportQueue, Reports},
    agent_sessions::{Greeting, Sessions, Wakes},
    alerts::{Alerts, Queues},
    authorize::Authorizer,
    dashboard::{Dashboard, Links, Manual, Operations},
    grpc::{ClusterService, HistoryService, MetricsService, Tunneled},
    history::History,
    images::Images,
    listeners::Handlers,
    membership::Membership,
    metrics::{Monitor, Slots},
    network::Network,
    read::{Pages, Quorum, Reader},
    replica::Replica,
    rest::Rest,
    streams::{Streams, tunnels::Tunnels},
    tasks::{
        Autoscaling, Controllers, Leader, Puller, Runner,
        upgrade::{Published, Upgrader},
    },
    telemetry::{self, Telemetry},
    usage::Usage,
    verdict::{Judge, Record},
    write::Writer,
};

/// Every part of a server. Only `run` sees it.
pub(super) struct Handles {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub history: Arc<History>,
    pub agents: Arc<Agents>,
    pub usage: Arc<Usage>,
    pub network: Arc<Network>,
    pub reader: Arc<Reader>,
    pub streams: Arc<Streams>,
    pub images: Arc<Images>,
    pub writer: Arc<Writer>,
    pub sessions: Arc<Sessions>,
    pub upgrader: Arc<Upgrader>,
    pub monitor: Arc<Monitor>,
    pub tunneled: Arc<Tunneled>,
    dashboard: crate::DashboardConfig,
}

impl Handles {
    /// Also returns the receiving end of the agents' reports.
    pub(super) fn new(
        config: &ServerConfig,
        membership: Arc<Membership>,
        vault: Arc<dyn Vault>,
    ) -> Result<(Self, ReportQueue), ServerError> {
        let replica = membership.replica.clone();
        let authorizer = Arc::new(Authorizer::open(config, replica.clone())?);
        let (reports, queue) = Reports::new();
        let usage = Arc::new(Usage::new(&membership));
        let network = Arc::new(Network::new(&membership, config.network.direct_routes));
        let agents = Arc::new(Agents {
            replica: replica.clone(),
            membership: membership.clone(),
            sessions: Registry::default(),
            leases: Leases::default(),
            heartbeats: PendingHeartbeats::default(),
        });
        let streams = Arc::new(Streams {
            replica: replica.clone(),
            agents: agents.clone(),
            tunnels: Tunnels::default(),
            failing_webhooks: Default::default(),
        });
        let images = Arc::new(Images {
            replica: replica.clone(),
            authorizer: authorizer.clone(),
            streams: streams.clone(),
            reports: reports.clone(),
            blobs: skep_image_transfer::Tracker::default(),
        });
        let alerts = Arc::new(Alerts {
            replica: replica.clone(),
            authorizer: authorizer.clone(),
            streams: streams.clone(),
            reports: reports.clone(),
            queues: Queues::default(),
        });
        let handles = Self {
            history: Arc::new(History::new(replica.clone(), config, vault.clone())),
            reader: Arc::new(Reader {
                replica: replica.clone(),
                authorizer: authorizer.clone(),
                streams: streams.clone(),
                pages: Pages::default(),
                documents: Arc::default(),
                quorum: Quorum::new(),
            }),
            writer: Arc::new(Writer {
                replica: replica.clone(),
                membership: membership.clone(),
                authorizer: authorizer.clone(),
                streams: streams.clone(),
                images: images.clone(),
            }),
            sessions: Arc::new(Sessions {
                replica: replica.clone(),
                membership: membership.clone(),
                authorizer: authorizer.clone(),
                agents: agents.clone(),
                reports,
                network: network.clone(),
                usage: usage.clone(),
                alerts,
                greeting: Greeting::default(),
                wakes: Wakes::default(),
                refusals: crate::agent_sessions::Refusals::default(),
            }),
            upgrader: Arc::new(Upgrader {
                replica: replica.clone(),
                membership: membership.clone(),
                images: images.clone(),
                published: Published::default(),
            }),
            dashboard: config.access.dashboard.clone(),
            monitor: monitor(
                config,
                (&membership, &authorizer, &streams),
                &usage,
                &network,
                vault,
            ),
            tunneled: Arc::default(),
            replica,
            membership,
            authorizer,
            agents,
            usage,
            network,
            streams,
            images,
        };
        Ok((handles, queue))
    }

    pub(super) fn leader(&self, config: &ServerConfig) -> Leader {
        Leader {
            runner: self.monitor.runner.clone(),
            membership: self.membership.clone(),
            controllers: Arc::new(Controllers {
                replica: self.replica.clone(),
                agents: self.agents.clone(),
                writer: self.writer.clone(),
            }),
            autoscaling: Arc::new(Autoscaling {
                replica: self.replica.clone(),
                streams: self.streams.clone(),
                usage: self.usage.clone(),
                config: config.autoscaling.clone(),
            }),
            images: self.images.clone(),
            network: self.network.clone(),
            streams: self.streams.clone(),
            secret_sources: config.secret_sources.clone(),
            dns01: config.dns01.clone(),
            puller: self.puller(),
        }
    }

    pub(super) fn puller(&self) -> Puller {
        Puller {
            images: self.images.clone(),
            replica: self.replica.clone(),
            connections: self.tunneled.sender.clone(),
        }
    }

    pub(super) fn handlers(&self) -> Handlers {
        let dashboard = Dashboard {
            replica: self.replica.clone(),
            membership: self.membership.clone(),
            authorizer: self.authorizer.clone(),
            usage: self.usage.clone(),
            cluster: self.cluster_service(),
            metrics: self.metrics_service(),
            history: self.history_service(),
            links: Links::default(),
            manual: Manual::new(self.dashboard.manual),
            operations: Operations::new(
                self.replica.clone(),
                self.authorizer.clone(),
                self.tunneled.sender.clone(),
            ),
            copies: Default::default(),
            attempts: Default::default(),
            known_networks: Default::default(),
            config: self.dashboard.clone(),
        };
        let rest = Rest {
            replica: self.replica.clone(),
            authorizer: self.authorizer.clone(),
            reader: self.reader.clone(),
            writer: self.writer.clone(),
            streams: self.streams.clone(),
            usage: self.usage.clone(),
            frames: Arc::default(),
            extensions: skep_server_rest::extension::Cache::default(),
            requests: self.monitor.requests.clone(),
        };
        Handlers {
            replica: self.replica.clone(),
            reader: self.reader.clone(),
            membership: self.membership.clone(),
            authorizer: self.authorizer.clone(),
            monitor: self.monitor.clone(),
            dashboard: Arc::new(dashboard),
            rest: Arc::new(rest),
            tunneled: self.tunneled.clone(),
        }
    }

    pub(super) fn cluster_service(&self) -> ClusterService {
        ClusterService {
            replica: self.replica.clone(),
            membership: self.membership.clone(),
            authorizer: self.authorizer.clone(),
            reader: self.reader.clone(),
            writer: self.writer.clone(),
            streams: self.streams.clone(),
            usage: self.usage.clone(),
            network: self.network.clone(),
        }
    }

    pub(super) fn metrics_service(&self) -> MetricsService {
        MetricsService {
            monitor: self.monitor.clone(),
            streams: self.streams.clone(),
        }
    }

    pub(super) fn history_service(&self) -> HistoryService {
        HistoryService {
            replica: self.replica.clone(),
            authorizer: self.authorizer.clone(),
            history: self.history.clone(),
        }
    }
}

fn monitor(
    config: &ServerConfig,
    (membership, authorizer, streams): (&Arc<Membership>, &Arc<Authorizer>, &Arc<Streams>),
    usage: &Arc<Usage>,
    network: &Arc<Network>,
    vault: Arc<dyn Vault>,
) -> Arc<Monitor> {
    let telemetry = Telemetry {
        handles: Arc::new(telemetry::Handles {
            replica: membership.replica.clone(),
            membership: membership.clone(),
            authorizer: authorizer.clone(),
            streams: streams.clone(),
        }),
        directory: config.data_dir.join("telemetry"),
        exports: Default::default(),
    };
    Arc::new(Monitor {
        telemetry: Arc::new(telemetry),
        replica: membership.replica.clone(),
        membership: membership.clone(),
        authorizer: authorizer.clone(),
        usage: usage.clone(),
        judge: Arc::new(Judge::new(usage, streams, Record::open(&config.data_dir, vault))),
        network: network.clone(),
        runner: Arc::new(Runner::new(membership.replica.clone())),
        requests: Arc::default(),
        scrapes: Slots::default(),
        start_seconds: OnceLock::new(),
    })
}
