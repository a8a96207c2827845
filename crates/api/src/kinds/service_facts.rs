//! Derived properties of services and ingresses.

use crate::{Ingress, IngressClass, ObjectKey, Service, ServiceType, TrafficPolicy};

impl Service {
    /// The port on which each agent accepts its pods' connections to the API, unless another program has it.
    pub const API_TARGET_PORT: u16 = 6443;

    /// The key of the service through which pods reach the API.
    pub fn api_key() -> ObjectKey {
        ObjectKey::new("default", "kubernetes")
    }

    /// True for the service through which pods reach the API. Its endpoint is the agent of the client's node.
    pub fn is_api(&self) -> bool {
        self.metadata.name == "kubernetes" && self.metadata.namespace == "default"
    }

    /// True if it is reachable from outside the cluster.
    pub fn is_reached_from_outside(&self) -> bool {
        match self.spec.r#type {
            ServiceType::NodePort | ServiceType::LoadBalancer => true,
            ServiceType::ClusterIP => !self.spec.external_ips.is_empty(),
            ServiceType::ExternalName => false,
        }
    }

    /// True if it needs a node port for health checks of load balancers.
    pub fn needs_health_check_port(&self) -> bool {
        self.spec.r#type == ServiceType::LoadBalancer
            && self.spec.external_traffic_policy == Some(TrafficPolicy::Local)
    }

    /// Keeps the allocated addresses and ports of the existing service in fields that this version leaves open.
    pub fn keep_allocated(&mut self, live: &Self) {
        let is_alias = |service: &Self| service.spec.r#type == ServiceType::ExternalName;
        if !is_alias(self) && !is_alias(live) {
            let spec = &mut self.spec;
            let old = &live.spec;
            if spec.cluster_ip.is_empty() {
                spec.cluster_ip.clone_from(&old.cluster_ip);
                spec.cluster_ips.clone_from(&old.cluster_ips);
            }
            if spec.ip_families.is_empty() {
                spec.ip_families.clone_from(&old.ip_families);
            }
            spec.ip_family_policy = spec.ip_family_policy.or(old.ip_family_policy);
        }
        if self.has_node_ports() && live.has_node_ports() {
            self.keep_node_ports(live);
        }
        let need_checks = self.needs_health_check_port() && live.needs_health_check_port();
        if need_checks && self.spec.health_check_node_port == 0 {
            self.spec.health_check_node_port = live.spec.health_check_node_port;
        }
    }

    /// Ports are matched by name, as their numbers may have changed.
    fn keep_node_ports(&mut self, live: &Self) {
        let ports = &mut self.spec.ports;
        for index in 0..ports.len() {
            let port = &ports[index];
            let before = live
                .spec
                .ports
                .iter()
                .find(|before| before.name == port.name && before.protocol == port.protocol);
            let Some(before) = before.filter(|_| port.node_port == 0) else {
                continue;
            };
            let is_taken = ports
                .iter()
                .any(|other| other.protocol == before.protocol && other.node_port == before.node_port);
            if !is_taken {
                ports[index].node_port = before.node_port;
            }
        }
    }
}

impl Service {
    /// The `loadBalancerClass` of the Services that skep makes for itself, which no other balancer then claims.
    pub const OWN_BALANCER: &'static str = "skep.io/load-balancer";

    /// True if it names skep as its balancer.
    pub fn has_own_balancer(&self) -> bool {
        self.spec.load_balancer_class.as_deref() == Some(Self::OWN_BALANCER)
    }

    /// True if it is a LoadBalancer that names no other balancer than skep.
    pub fn may_have_own_balancer(&self) -> bool {
        self.spec.r#type == ServiceType::LoadBalancer
            && (self.spec.load_balancer_class.is_none() || self.has_own_balancer())
    }
}

impl Ingress {
    /// The deprecated annotation for the class.
    pub const CLASS: &'static str = "kubernetes.io/ingress.class";

    /// The prefix of annotations with options.
    pub const OPTION: &'static str = "nginx.ingress.kubernetes.io/";

    /// The name of its class; `None` for the default class.
    pub fn class(&self) -> Option<&str> {
        let annotation = self.metadata.annotations.get(Self::CLASS);
        let class = self.spec.ingress_class_name.as_ref().or(annotation);
        class.map(String::as_str).filter(|class| !class.is_empty())
    }

    /// The value of an option, such as `use-regex`.
    pub fn option(&self, name: &str) -> Option<&str> {
        let annotations = self.metadata.annotations.iter();
        let mut options =
            annotations.filter_map(|(key, value)| Some((key.strip_prefix(Self::OPTION)?, value)));
        options.find_map(|(option, value)| (option == name).then_some(value.as_str()))
    }

    /// True if paths are regular expressions, except those of type Exact: with `use-regex` or `rewrite-target`.
    pub fn has_regex_paths(&self) -> bool {
        self.option("use-regex") == Some("true") || self.option("rewrite-target").is_some()
    }
}

/// Classes that are skep's also where there is no object of the name: manifests for ingress-nginx name theirs.
const BUILT_IN: [&str; 2] = ["nginx", "skep"];

impl IngressClass {
    /// True where skep serves ingresses of the class with this name, among all classes that there are. `None` is for ingresses
    /// that name none: they have the default class. Without one, they are skep's if it has a class, or no other program has one.
    pub fn serves<'a>(name: Option<&str>, classes: impl IntoIterator<Item = &'a Self>) -> bool {
        let mut classes = classes.into_iter();
        if let Some(name) = name {
            let named = classes.find(|class| class.metadata.name == name);
            return named.map_or(BUILT_IN.contains(&name), Self::is_served);
        }
        let mut has_own = false;
        let mut has_others = false;
        for class in classes {
            if class.is_default_class() {
                return class.is_served();
            }
            has_own |= class.spec.controller == Self::CONTROLLER;
            has_others |= !class.is_served();
        }
        has_own || !has_others
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ServicePort;

    fn port(name: &str, port: i32, node_port: i32) -> ServicePort {
        ServicePort {
            name: name.into(),
            port,
            node_port,
            ..ServicePort::default()
        }
    }

    fn service(r#type: ServiceType, ports: Vec<ServicePort>) -> Service {
        let mut service = Service::default();
        service.spec.r#type = r#type;
        service.spec.ports = ports;
        service
    }

    #[test]
    fn a_changed_service_keeps_its_allocations() {
        let mut live = service(
            ServiceType::NodePort,
            vec![port("a", 80, 30_001), port("b", 81, 30_002)],
        );
        live.spec.cluster_ip = "10.96.0.20".into();
        live.spec.cluster_ips = vec!["10.96.0.20".into()];
        let ports = vec![port("c", 79, 30_002), port("b", 81, 0), port("a", 8080, 0)];
        let mut new = service(ServiceType::LoadBalancer, ports);
        new.keep_allocated(&live);
        assert_eq!(new.spec.cluster_ips, ["10.96.0.20"]);
        let node_ports: Vec<i32> = new.spec.ports.iter().map(|port| port.node_port).collect();
        assert_eq!(node_ports, [30_002, 0, 30_001]);
    }

    #[test]
    fn an_alias_takes_nothing_over() {
        let mut live = service(ServiceType::ClusterIP, vec![port("", 80, 0)]);
        live.spec.cluster_ip = "10.96.0.20".into();
        let mut alias = service(ServiceType::ExternalName, Vec::new());
        alias.keep_allocated(&live);
        assert_eq!(alias.spec.cluster_ip, "");
    }

    #[test]
    fn the_class_of_an_ingress_is_a_field_or_an_annotation() {
        let mut ingress = Ingress::default();
        assert_eq!(ingress.class(), None);
        let annotations = &mut ingress.metadata.annotations;
        annotations.insert(Ingress::CLASS.into(), "nginx".into());
        annotations.insert("nginx.ingress.kubernetes.io/use-regex".into(), "true".into());
        assert_eq!(ingress.class(), Some("nginx"));
        assert!(ingress.has_regex_paths());
        ingress.spec.ingress_class_name = Some("skep".into());
        assert_eq!(ingress.class(), Some("skep"));
    }

    #[test]
    fn classes_of_other_programs_are_left_to_them() {
        let class = |name: &str, controller: &str, is_default: bool| {
            let mut class = IngressClass::default();
            class.metadata.name = name.to_owned();
            class.spec.controller = controller.to_owned();
            let default = (IngressClass::IS_DEFAULT.to_owned(), is_default.to_string());
            class.metadata.annotations.extend([default]);
            class
        };
        let serves = |classes: &[IngressClass]| {
            [None, Some("nginx"), Some("traefik")].map(|name| IngressClass::serves(name, classes))
        };
        assert_eq!(serves(&[]), [true, true, false]);
        let theirs = class("traefik", "traefik.io/x", false);
        assert_eq!(serves(std::slice::from_ref(&theirs)), [false, true, false]);
        let own = class("skep", IngressClass::CONTROLLER, false);
        assert_eq!(serves(&[theirs.clone(), own]), [true, true, false]);
        let ours = class("inner", IngressClass::NGINX_CONTROLLER, true);
        assert_eq!(serves(&[theirs, ours]), [true, true, false]);
        let nginx = class("nginx", "example.com/x", true);
        assert_eq!(serves(&[nginx]), [false, false, false]);
    }
}
