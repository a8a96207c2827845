//! Variables with the addresses of services, as Kubernetes makes them: `NAME_SERVICE_HOST` and so on.

use skep_api::{Protocol, Service};

/// The variables of one service; none for a service without a virtual IP or ports.
pub fn service_links(service: &Service) -> Vec<(String, String)> {
    let spec = &service.spec;
    let ip = &service.spec.cluster_ip;
    let Some(first) = spec
        .ports
        .first()
        .filter(|_| !ip.is_empty() && !service.is_headless())
    else {
        return Vec::new();
    };
    let name = variable(&service.metadata.name);
    let mut vars = vec![
        (format!("{name}_SERVICE_HOST"), ip.clone()),
        (format!("{name}_SERVICE_PORT"), first.port.to_string()),
    ];
    for port in spec.ports.iter().filter(|port| !port.name.is_empty()) {
        let port_name = variable(&port.name);
        vars.push((format!("{name}_SERVICE_PORT_{port_name}"), port.port.to_string()));
    }
    let host = if ip.contains(':') {
        format!("[{ip}]")
    } else {
        ip.clone()
    };
    for (index, port) in spec.ports.iter().enumerate() {
        let protocol = match port.protocol {
            Protocol::Tcp => "tcp",
            Protocol::Udp => "udp",
            Protocol::Sctp => "sctp",
        };
        let url = format!("{protocol}://{host}:{}", port.port);
        if index == 0 {
            vars.push((format!("{name}_PORT"), url.clone()));
        }
        let prefix = format!("{name}_PORT_{}_{}", port.port, protocol.to_ascii_uppercase());
        vars.push((format!("{prefix}_PROTO"), protocol.to_owned()));
        vars.push((format!("{prefix}_PORT"), port.port.to_string()));
        vars.push((format!("{prefix}_ADDR"), ip.clone()));
        vars.push((prefix, url));
    }
    vars
}

fn variable(name: &str) -> String {
    name.to_ascii_uppercase().replace('-', "_")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::{Value, json};

    use super::*;

    fn links(spec: &Value) -> String {
        let service = json!({ "metadata": { "name": "my-db" }, "spec": spec });
        let service = serde_json::from_value(service).expect("a service");
        let vars = service_links(&service).into_iter();
        vars.map(|(name, value)| format!("{name}={value}\n")).collect()
    }

    #[test]
    fn a_service_is_named_as_kubernetes_and_docker_name_it() {
        let ports =
            json!([{ "name": "sql-in", "port": 5432 }, { "name": "stats", "port": 9, "protocol": "UDP" }]);
        expect![[r#"
            MY_DB_SERVICE_HOST=10.96.0.7
            MY_DB_SERVICE_PORT=5432
            MY_DB_SERVICE_PORT_SQL_IN=5432
            MY_DB_SERVICE_PORT_STATS=9
            MY_DB_PORT=tcp://10.96.0.7:5432
            MY_DB_PORT_5432_TCP_PROTO=tcp
            MY_DB_PORT_5432_TCP_PORT=5432
            MY_DB_PORT_5432_TCP_ADDR=10.96.0.7
            MY_DB_PORT_5432_TCP=tcp://10.96.0.7:5432
            MY_DB_PORT_9_UDP_PROTO=udp
            MY_DB_PORT_9_UDP_PORT=9
            MY_DB_PORT_9_UDP_ADDR=10.96.0.7
            MY_DB_PORT_9_UDP=udp://10.96.0.7:9
        "#]]
        .assert_eq(&links(&json!({ "clusterIP": "10.96.0.7", "ports": ports })));
    }

    #[test]
    fn a_service_without_an_address_has_no_variables() {
        assert_eq!(
            links(&json!({ "clusterIP": "None", "ports": [{ "port": 80 }] })),
            ""
        );
        assert_eq!(links(&json!({ "ports": [{ "port": 80 }] })), "");
    }
}
