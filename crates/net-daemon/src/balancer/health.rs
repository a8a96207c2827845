//! The health checks of Services with `externalTrafficPolicy: Local`: balancers outside of the cluster ask which nodes have
//! endpoints. For other Services, they ask whether the node is healthy, at the port of kube-proxy.

use std::{collections::BTreeMap, future::ready, io, os::fd::AsFd, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Response, StatusCode, header};
use http_body_util::Full;
use serde_json::json;
use skep_api::{IpFamily, ObjectKey, Service};
use skep_http::Limits;
use skep_net_plan::{balancer::local_endpoints, facts::Facts};
use tokio::{
    net::TcpListener,
    task::JoinSet,
    time::{Instant, timeout},
};

use super::change;
use crate::{node::Node, sockets::Group};

/// For each port.
const LIMITS: Limits = Limits {
    connections: 64,
    lifetime: Some(Duration::from_secs(60)),
    keep_alive: true,
};

/// The interval at which a port that another program has is tried again.
const RETRY_EVERY: Duration = Duration::from_secs(5);

const NODE_PORT: u16 = 10256;

/// A Service, or an empty key for the node, and IPv6 if it has that family; such a socket takes IPv4 too.
type HealthCheckKey = (ObjectKey, IpFamily);

/// Serves the health check ports of all Services, for ever.
pub(super) async fn serve(node: &Arc<Node>) {
    let mut known = node.changes.subscribe();
    let mut ports: BTreeMap<u16, (HealthCheckKey, JoinSet<()>)> = BTreeMap::new();
    let mut refused: BTreeMap<u16, HealthCheckKey> = BTreeMap::new();
    loop {
        let last_refresh = Instant::now();
        let wanted = wanted(&node.known().facts);
        // A socket is closed before another one takes its port.
        let gone = ports.extract_if(.., |port, (service, _)| wanted.get(port) != Some(service));
        for (_, (_, mut server)) in Vec::from_iter(gone) {
            server.shutdown().await;
        }
        refused.retain(|port, service| wanted.get(port) == Some(service));
        for (port, service) in wanted {
            if ports.contains_key(&port) {
                continue;
            }
            match open(node, port, &service).await {
                Ok(server) => {
                    refused.remove(&port);
                    ports.insert(port, (service, server));
                }
                Err(error) => {
                    if refused.insert(port, service.clone()).is_none() {
                        tracing::warn!(%error, service = %service.0, port, "cannot open the port for health checks");
                    }
                }
            }
        }
        let changed = change(&mut known, last_refresh);
        if refused.is_empty() {
            changed.await;
        } else {
            // Without a change, the port may be free by then.
            drop(timeout(RETRY_EVERY, changed).await);
        }
    }
}

/// The ports for health checks. That of the node is open while a Service is left to another balancer.
pub(super) fn wanted(facts: &Facts) -> BTreeMap<u16, HealthCheckKey> {
    let of_others = facts
        .list::<Service>(None)
        .filter(|(_, service)| crate::protocol::is_left_to_others(service));
    let family = of_others
        .flat_map(|(_, service)| service.families())
        .copied()
        .max();
    let of_node = family.map(|family| (NODE_PORT, (ObjectKey::default(), family)));
    let services = facts.list::<Service>(None);
    let checked = services.filter(|(_, service)| service.needs_health_check_port());
    checked
        .filter_map(|(key, service)| {
            let port = u16::try_from(service.spec.health_check_node_port).ok()?;
            let family = service.families().iter().copied().max()?;
            (port != 0).then(|| (port, (key.clone(), family)))
        })
        .chain(of_node)
        .collect()
}

async fn open(node: &Arc<Node>, port: u16, (service, family): &HealthCheckKey) -> io::Result<JoinSet<()>> {
    let name = format!("health {port}{}", ["", " IPv6"][*family as usize]);
    let listener = match node.sockets.take(&name) {
        Some([socket]) => TcpListener::from_std(socket.into())?,
        None => TcpListener::bind((family.unspecified(), port)).await?,
    };
    let group = node.sockets.keep(name, &[listener.as_fd()])?;
    let mut server = JoinSet::new();
    server.spawn(accept(listener, group, Arc::clone(node), service.clone()));
    Ok(server)
}

async fn accept(listener: TcpListener, _group: Group, node: Arc<Node>, service: ObjectKey) {
    let served = skep_http::serve(listener, LIMITS, move |_| {
        let count = local_endpoints(&node.known().facts, &service, &node.name);
        let state = node.state();
        let is_healthy = state.is_ready() && !state.is_abandoned();
        ready(if service.name.is_empty() {
            of_node(is_healthy)
        } else {
            answer(&service, count, is_healthy)
        })
    });
    match served.await {}
}

fn of_node(is_healthy: bool) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(format!("{}\n", json!({ "healthy": is_healthy }))));
    if !is_healthy {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    let json = header::HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, json);
    response
}

/// The answer in the form of kube-proxy.
fn answer(service: &ObjectKey, endpoints: usize, is_healthy: bool) -> Response<Full<Bytes>> {
    let body = json!({
        "service": { "namespace": service.namespace, "name": service.name },
        "localEndpoints": endpoints,
        "serviceProxyHealthy": is_healthy,
    });
    let mut response = Response::new(Full::from(format!("{body:#}\n")));
    if endpoints == 0 || !is_healthy {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    let headers = response.headers_mut();
    let json = header::HeaderValue::from_static("application/json");
    headers.insert(header::CONTENT_TYPE, json);
    headers.insert("x-load-balancing-endpoint-weight", endpoints.into());
    response
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    #[tokio::test]
    async fn balancers_learn_which_nodes_have_endpoints() {
        let service = ObjectKey::new("shop", "web");
        let answer = |endpoints, is_healthy| answer(&service, endpoints, is_healthy);
        assert_eq!(answer(0, true).status(), 503);
        assert_eq!(answer(2, false).status(), 503);
        let good = answer(2, true);
        assert_eq!(good.status(), 200);
        assert_eq!(good.headers()["x-load-balancing-endpoint-weight"], "2");
        let body = good.into_body().collect().await.unwrap().to_bytes();
        expect_test::expect![[r#"
            {
              "localEndpoints": 2,
              "service": {
                "name": "web",
                "namespace": "shop"
              },
              "serviceProxyHealthy": true
            }
        "#]]
        .assert_eq(&String::from_utf8_lossy(&body));
    }

    #[test]
    fn the_port_of_kube_proxy_is_open_while_a_service_is_left_to_another_balancer() {
        let ports = |spec: serde_json::Value| {
            let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}, "spec": spec});
            let mut facts = Facts::default();
            facts.set(&skep_api::Object::from_value(service).unwrap());
            Vec::from_iter(wanted(&facts).into_keys())
        };
        assert_eq!(ports(json!({"type": "LoadBalancer"})), [10256]);
        assert!(
            ports(json!({"type": "LoadBalancer", "loadBalancerClass": Service::OWN_BALANCER})).is_empty()
        );
        assert!(ports(json!({"type": "NodePort"})).is_empty());
        assert_eq!(
            [true, false].map(|is_healthy| of_node(is_healthy).status()),
            [200, 503]
        );
    }
}
