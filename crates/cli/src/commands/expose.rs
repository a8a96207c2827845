//! `skep expose`: a service for the pods of an object.

use std::process::ExitCode;

use anyhow::{anyhow, bail};
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, StringMap, labels, well_known};
use skep_client::{Context, ResourceId, reads};

use super::create::{self, Common};
use crate::{args::Selection, failures::Failures, manifests::FileArgs};

/// Arguments of `skep expose`.
#[derive(Args, Debug, Default)]
#[command(after_help = "\
Examples:
  skep expose deployment/web --port=80 --target-port=8080
  skep expose deployment web --type=NodePort --name=web-outside
  skep expose pod db-0 --cluster-ip=None --dry-run=client -o yaml")]
pub(crate) struct ExposeArgs {
    /// TYPE NAME or TYPE/NAME: a deployment, replica set, stateful set, daemon set, job, pod or another service
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
    #[command(flatten)]
    files: FileArgs,
    /// The ports of the service [default: those of the containers]
    #[arg(long, value_name = "PORT", value_delimiter = ',')]
    port: Vec<u16>,
    /// The port of the containers, by number or name [default: the service's]
    #[arg(long, value_name = "PORT")]
    target_port: Option<String>,
    /// TCP, UDP or SCTP [default: the containers', or else TCP]
    #[arg(long, value_name = "PROTOCOL")]
    protocol: Option<String>,
    /// The name of the service [default: the object's]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// ClusterIP, NodePort or LoadBalancer [default: ClusterIP]
    #[arg(long, value_name = "TYPE")]
    r#type: Option<String>,
    /// The pods of the service, such as app=web [default: those of the object]
    #[arg(long, value_name = "LABELS")]
    selector: Option<String>,
    /// The labels of the service itself, such as tier=front [default: the object's]
    #[arg(short, long, value_name = "LABELS")]
    labels: Option<String>,
    /// An address inside the cluster, or None for a headless service
    #[arg(long, value_name = "ADDRESS")]
    cluster_ip: Option<String>,
    /// An address of a node at which the service answers as well
    #[arg(long, value_name = "ADDRESS")]
    external_ip: Option<String>,
    /// The address wanted of the load balancer
    #[arg(long, value_name = "ADDRESS")]
    load_balancer_ip: Option<String>,
    /// ClientIP, where a client is to keep its pod
    #[arg(long, value_name = "AFFINITY")]
    session_affinity: Option<String>,
    #[command(flatten)]
    common: Common,
}

/// Creates a service for each object named.
///
/// # Errors
/// Where no object is named or the server cannot be reached; failures with single objects are printed.
pub(crate) async fn run(args: ExposeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let selection = Selection {
        words: args.words.clone(),
        files: args.files.clone(),
        ..Selection::default()
    };
    let mut failures = Failures::default();
    let mut shown = Vec::new();
    for id in selection.resolve(ctx).await? {
        shown.extend(failures.keep(expose(&args, ctx, &id).await).flatten());
    }
    create::show(&args.common, shown)?;
    Ok(failures.exit_code())
}

async fn expose(args: &ExposeArgs, ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<Value>> {
    let document = args.service(id, &reads::get(ctx, id).await?)?;
    let service = ResourceId::of_document(&document).expect("a service is of a known kind");
    create::create(&service, document, &args.common, ctx, "exposed").await
}

impl ExposeArgs {
    /// The service for the pods of this object.
    fn service(&self, id: &ResourceId, object: &Value) -> anyhow::Result<Value> {
        let name = self.name.as_ref().unwrap_or(&id.name);
        let labels = match &self.labels {
            Some(text) => json!(equalities(text)?),
            None => object["metadata"]["labels"].clone(),
        };
        let mut spec = json!({
            "selector": self.pods(id, object)?,
            "ports": self.ports(id, object)?,
        });
        for (field, value) in [
            ("type", &self.r#type),
            ("clusterIP", &self.cluster_ip),
            ("loadBalancerIP", &self.load_balancer_ip),
            ("sessionAffinity", &self.session_affinity),
        ] {
            if let Some(value) = value {
                spec[field] = value.as_str().into();
            }
        }
        if let Some(ip) = &self.external_ip {
            spec["externalIPs"] = json!([ip]);
        }
        let mut metadata = json!({ "name": name, "namespace": id.namespace });
        if !labels.is_null() {
            metadata["labels"] = labels;
        }
        Ok(json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec }))
    }

    /// The labels by which the service finds its pods.
    fn pods(&self, id: &ResourceId, object: &Value) -> anyhow::Result<Value> {
        if let Some(text) = &self.selector {
            return Ok(json!(equalities(text)?));
        }
        let spec = &object["spec"];
        let labels = match id.kind {
            Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet | Kind::DaemonSet
                if spec["selector"]["matchExpressions"].is_array() =>
            {
                bail!(
                    "{id} selects its pods by expressions, which services cannot: name their labels with --selector"
                )
            }
            Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet | Kind::DaemonSet => {
                &spec["selector"]["matchLabels"]
            }
            Kind::Job => &json!({ well_known::JOB_NAME: id.name }),
            Kind::ReplicationController | Kind::Service => &spec["selector"],
            Kind::Pod => &object["metadata"]["labels"],
            _ => bail!(
                "cannot expose {id}: only deployments, replica sets, stateful sets, daemon sets, jobs, pods and services have pods to expose"
            ),
        };
        let labels = labels.as_object().filter(|labels| !labels.is_empty());
        labels.map(|labels| json!(labels)).ok_or_else(|| {
            anyhow!("{id} has no labels by which a service could find its pods: name some with --selector")
        })
    }

    /// The requested ports, or else those that the containers or the other service have.
    fn ports(&self, id: &ResourceId, object: &Value) -> anyhow::Result<Vec<Value>> {
        let there = ports_of(id.kind, object);
        let requested: Vec<Port> = self
            .port
            .iter()
            .map(|number| {
                let known = there.iter().find(|port| port.number == u64::from(*number));
                known.cloned().unwrap_or(Port {
                    number: (*number).into(),
                    ..Port::default()
                })
            })
            .collect();
        let ports = if requested.is_empty() { there } else { requested };
        if ports.is_empty() {
            bail!("{id} names no port of its containers: say with --port which port the service has");
        }
        let several = ports.len() > 1;
        let documents = ports.into_iter().enumerate().map(|(index, port)| {
            let protocol = self.protocol.clone().or(port.protocol);
            let mut document =
                json!({ "port": port.number, "protocol": protocol.unwrap_or("TCP".to_owned()) });
            document["targetPort"] = match &self.target_port {
                Some(text) => text
                    .parse::<u16>()
                    .map_or_else(|_| json!(text), |number| json!(number)),
                None => json!(port.number),
            };
            if several {
                document["name"] = port.name.unwrap_or_else(|| format!("port-{}", index + 1)).into();
            }
            document
        });
        Ok(documents.collect())
    }
}

/// A port that an object has.
#[derive(Clone, Debug, Default)]
struct Port {
    number: u64,
    name: Option<String>,
    protocol: Option<String>,
}

fn ports_of(kind: Kind, object: &Value) -> Vec<Port> {
    let spec = match kind {
        Kind::Deployment
        | Kind::ReplicaSet
        | Kind::StatefulSet
        | Kind::ReplicationController
        | Kind::DaemonSet
        | Kind::Job => &object["spec"]["template"]["spec"],
        _ => &object["spec"],
    };
    let (lists, field) = match kind {
        Kind::Service => (vec![&spec["ports"]], "port"),
        _ => {
            let containers = spec["containers"].as_array().into_iter().flatten();
            (
                containers.map(|container| &container["ports"]).collect(),
                "containerPort",
            )
        }
    };
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let ports = lists.into_iter().filter_map(Value::as_array).flatten();
    let ports = ports.filter_map(|port| {
        Some(Port {
            number: port[field].as_u64()?,
            name: text(&port["name"]),
            protocol: text(&port["protocol"]),
        })
    });
    ports.collect()
}

/// Reads `a=b,c=d`.
fn equalities(text: &str) -> anyhow::Result<StringMap> {
    let selector = labels::parse(text)?;
    if selector.is_empty() || !selector.match_expressions.is_empty() {
        bail!("`{text}` is not a list of labels: write key=value, with commas between several");
    }
    Ok(selector.match_labels)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::output::yaml;

    fn deployment(ports: &Value) -> Value {
        let container = json!({ "name": "web", "image": "web:1", "ports": ports });
        json!({
            "metadata": { "name": "web", "labels": { "app": "web", "tier": "front" } },
            "spec": { "selector": { "matchLabels": { "app": "web" } }, "template": { "spec": { "containers": [container] } } },
        })
    }

    fn exposed(args: &ExposeArgs, kind: Kind, object: &Value) -> Result<Value, String> {
        let id = ResourceId::new(kind, "shop", "web");
        args.service(&id, object).map_err(|error| error.to_string())
    }

    #[test]
    fn a_service_has_the_labels_and_ports_of_the_deployment() {
        let ports =
            json!([{ "containerPort": 8080, "name": "http" }, { "containerPort": 53, "protocol": "UDP" }]);
        let service = exposed(&ExposeArgs::default(), Kind::Deployment, &deployment(&ports)).unwrap();
        expect![[r#"
            apiVersion: v1
            kind: Service
            metadata:
              labels:
                app: web
                tier: front
              name: web
              namespace: shop
            spec:
              ports:
              - name: http
                port: 8080
                protocol: TCP
                targetPort: 8080
              - name: port-2
                port: 53
                protocol: UDP
                targetPort: 53
              selector:
                app: web
        "#]]
        .assert_eq(&yaml(&service).unwrap());
    }

    #[test]
    fn flags_take_precedence() {
        let args = ExposeArgs {
            port: vec![80],
            target_port: Some("http".into()),
            name: Some("front".into()),
            selector: Some("app=other".into()),
            labels: Some("a=b".into()),
            cluster_ip: Some("None".into()),
            ..ExposeArgs::default()
        };
        let service = exposed(&args, Kind::Deployment, &deployment(&json!([]))).unwrap();
        let port = json!([{ "port": 80, "protocol": "TCP", "targetPort": "http" }]);
        assert_eq!(service["spec"]["ports"], port);
        assert_eq!(service["metadata"]["name"], "front");
        assert_eq!(
            (&service["spec"]["selector"], &service["spec"]["clusterIP"]),
            (&json!({ "app": "other" }), &json!("None"))
        );
    }

    #[test]
    fn a_missing_value_is_named_with_its_flag() {
        let args = ExposeArgs::default();
        let error_of = |kind, object: &Value| exposed(&args, kind, object).unwrap_err();
        assert!(error_of(Kind::Deployment, &deployment(&json!([]))).contains("--port"));
        assert!(error_of(Kind::Pod, &json!({ "metadata": {} })).contains("--selector"));
        assert!(error_of(Kind::ConfigMap, &json!({})).starts_with("cannot expose configmap/web"));
        assert!(equalities("a in (b,c)").is_err() && equalities("").is_err());
    }
}
