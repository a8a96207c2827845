//! Addresses and ports of Services: what a new or changed one leaves open is chosen, what it asks for is checked.
//!
//! The state refuses what another Service has got meanwhile: then the caller tries again with the state as it is by then.

mod cluster_ip;
mod families;
mod node_port;

use std::{
    collections::BTreeSet,
    ops::{Range, RangeInclusive},
};

use skep_api::{Cidr, FieldError, ObjectKey, Service, ServiceType};
use skep_state::{Claim, State};

/// Where the addresses and ports of Services come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceRanges {
    /// Virtual IPs; `10.96.0.0/12` where not stated.
    pub cluster_ips: Cidr,
    /// Ports at the addresses of all nodes; 30000 to 32767 where not stated.
    pub node_ports: RangeInclusive<u16>,
}

impl ServiceRanges {
    /// The place of the virtual IP at which pods ask for names, in the block of virtual IPs.
    pub const RESOLVER: u64 = 10;

    /// The key of the only Service that may have that virtual IP.
    pub fn resolver_key() -> ObjectKey {
        ObjectKey::new(crate::SYSTEM_NAMESPACE, "kube-dns")
    }
}

/// Chooses and checks addresses and ports for the Services of one write, one after the other.
#[derive(Debug)]
pub struct Allocation<'a> {
    state: &'a State,
    ranges: &'a ServiceRanges,
    seed: u64,
    /// The allocations of earlier Services in the same write.
    given: BTreeSet<Claim>,
}

impl<'a> Allocation<'a> {
    /// `seed` determines where the search for free ones begins. Writers that draw it at random seldom choose the same.
    pub fn new(state: &'a State, ranges: &'a ServiceRanges, seed: u64) -> Self {
        Self {
            state,
            ranges,
            seed,
            given: BTreeSet::new(),
        }
    }

    /// Fills in what the Service leaves open.
    ///
    /// # Errors
    /// Where it asks for an address or port that another Service has, or that is none of the cluster's, and where none is left.
    /// Names one that is free.
    pub fn complete(&mut self, service: &mut Service) -> Result<(), Vec<FieldError>> {
        let key = service.metadata.key();
        let mut errors = Vec::new();
        if service.spec.r#type != ServiceType::ExternalName {
            errors.extend(self.cluster_ips(&key, service).err());
        }
        self.node_ports(&key, service, &mut errors);
        if errors.is_empty() { Ok(()) } else { Err(errors) }
    }

    /// Who has it, in words; `None` where the Service of this key may have it.
    fn taken(&self, claim: Claim, key: &ObjectKey) -> Option<String> {
        if let Some(holder) = self.state.holder(claim).filter(|holder| *holder != key) {
            return Some(format!("belongs to Service {holder}"));
        }
        let given = self.given.contains(&claim) && self.state.holder(claim).is_none();
        given.then(|| "is asked for twice".to_owned())
    }

    fn is_free(&self, claim: Claim) -> bool {
        self.state.holder(claim).is_none() && !self.given.contains(&claim)
    }

    /// The numbers of a range in the order in which they are tried: those above the first `reserved` ones, beginning anywhere
    /// among them, and then the others, which are kept for people to choose from as long as there are more.
    fn offsets(&self, range: Range<u64>, reserved: u64) -> impl Iterator<Item = u64> + use<> {
        let middle = (range.start + reserved).min(range.end);
        let size = range.end - middle;
        let first = self.seed.checked_rem(size).unwrap_or(0);
        let above = (0..size).map(move |step| middle + (first + step) % size);
        above.chain(range.start..middle)
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_api::{IpFamily, IpFamilyPolicy, Object, Protocol, TrafficPolicy};
    use skep_state::{Change, Entry, Format, Verb};
    use skep_test_kit::{ServiceBuilder, namespace, service, start};

    use super::*;
    use crate::Settings;

    /// A state that knows Services, with these among them.
    fn state(services: impl IntoIterator<Item = ServiceBuilder>) -> State {
        let mut state = State::default();
        let program = "".into();
        let raise = Change::new(Verb::Raise(Format { number: 3, program }));
        let mut changes = vec![raise, Change::create(namespace("default"))];
        changes.extend(services.into_iter().map(Change::create));
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes,
        };
        assert!(state.apply(&entry).iter().all(Result::is_ok));
        state
    }

    fn small() -> ServiceRanges {
        ServiceRanges {
            cluster_ips: "10.96.0.0/28".parse().unwrap(),
            node_ports: 30000..=30019,
        }
    }

    fn completed(state: &State, ranges: &ServiceRanges, service: ServiceBuilder) -> Result<Service, String> {
        let mut service = service.build();
        let mut allocation = Allocation::new(state, ranges, 7);
        let described = |errors: Vec<FieldError>| {
            let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
            errors.join("\n")
        };
        allocation.complete(&mut service).map_err(described)?;
        let again = service.clone();
        allocation = Allocation::new(state, ranges, 8);
        allocation.complete(&mut service).map_err(described)?;
        assert_eq!(service, again, "what was chosen stays");
        Ok(service)
    }

    #[test]
    fn a_service_gets_an_address_above_those_for_people_to_choose() {
        let ranges = Settings::default().services;
        let web = completed(&state([]), &ranges, service("web").port("", 80, 80)).unwrap();
        assert_eq!(web.spec.cluster_ip, "10.96.1.7");
        assert_eq!(web.spec.cluster_ips, ["10.96.1.7"]);
        assert_eq!(web.spec.ip_families, [IpFamily::IPv4]);
        assert_eq!(web.spec.ip_family_policy, Some(IpFamilyPolicy::SingleStack));
        assert_eq!(web.spec.ports[0].node_port, 0);
        let headless = completed(&state([]), &ranges, service("db").cluster_ip("None")).unwrap();
        assert_eq!(headless.spec.cluster_ips, ["None"]);
        let alias = service("alias").of_type(ServiceType::ExternalName);
        let alias = completed(&state([]), &ranges, alias).unwrap();
        assert_eq!(
            (alias.spec.cluster_ip.as_str(), alias.spec.ip_families.len()),
            ("", 0)
        );
    }

    #[test]
    fn every_address_is_given_once_and_none_of_those_that_mean_something() {
        let ranges = small();
        let mut services = Vec::new();
        let mut given = BTreeSet::new();
        for number in 0..13 {
            let name = format!("s{number}");
            let made = completed(&state(services.clone()), &ranges, service(&name)).unwrap();
            assert!(
                given.insert(made.spec.cluster_ip.clone()),
                "{}",
                made.spec.cluster_ip
            );
            services.push(service(&name).cluster_ip(&made.spec.cluster_ip));
        }
        for special in ["10.96.0.0", "10.96.0.10", "10.96.0.15"] {
            assert!(!given.contains(special));
        }
        let refusal = completed(&state(services), &ranges, service("more")).unwrap_err();
        expect!["spec.clusterIP: no address is left of 10.96.0.0/28: delete Services that nobody needs"]
            .assert_eq(&refusal);
    }

    #[test]
    fn impossible_requests_are_refused_with_the_free_values() {
        let ranges = Settings::default().services;
        let other = service("db")
            .cluster_ip("10.96.0.1")
            .port("", 1, 1)
            .node_port(30000);
        let state = state([other]);
        let refusal = |wanted: ServiceBuilder| completed(&state, &ranges, wanted).unwrap_err();
        let web = || service("web").of_type(ServiceType::NodePort);
        let described = [
            refusal(web().cluster_ip("10.96.0.1").port("", 80, 80).node_port(30000)),
            refusal(web().cluster_ip("192.168.0.1").port("", 80, 80).node_port(80)),
            refusal(web().cluster_ip("10.96.0.10")),
        ];
        expect![[r#"
            spec.clusterIP: 10.96.0.1 belongs to Service default/db; 10.96.0.2 is free
            spec.ports[0].nodePort: 30000 belongs to Service default/db; 30001 is free (provided port is already allocated)
            spec.clusterIP: 192.168.0.1 is no address for Services of this cluster, which are those of 10.96.0.0/12; 10.96.0.2 is free
            spec.ports[0].nodePort: 80 is no node port of this cluster, which are 30000 to 32767; 30001 is free (provided port is not in the valid range)
            spec.clusterIP: 10.96.0.10 is where pods ask for names; 10.96.0.2 is free"#]]
        .assert_eq(&described.join("\n"));
    }

    #[test]
    fn one_port_over_two_protocols_gets_one_number() {
        let dns = service("dns")
            .of_type(ServiceType::NodePort)
            .port("udp", 53, 53)
            .protocol(Protocol::Udp)
            .port("tcp", 53, 53)
            .port("web", 80, 80);
        let dns = completed(&state([]), &Settings::default().services, dns).unwrap();
        let ports: Vec<i32> = dns.spec.ports.iter().map(|port| port.node_port).collect();
        assert_eq!(ports, [30093, 30093, 30094]);
    }

    #[test]
    fn a_load_balancer_that_keeps_to_its_nodes_gets_a_port_for_health_checks() {
        let mut web = service("web").of_type(ServiceType::LoadBalancer).port("", 80, 80);
        let ranges = small();
        let state = state([]);
        assert_eq!(
            completed(&state, &ranges, web.clone())
                .unwrap()
                .spec
                .health_check_node_port,
            0
        );
        let mut local = web.clone().build();
        local.spec.external_traffic_policy = Some(TrafficPolicy::Local);
        local.spec.allocate_load_balancer_node_ports = Some(false);
        Allocation::new(&state, &ranges, 0).complete(&mut local).unwrap();
        assert_eq!(
            (local.spec.health_check_node_port, local.spec.ports[0].node_port),
            (30016, 0)
        );
        web = web.node_port(30016);
        let refusal = completed(&state_with(local), &ranges, web.uid("x").namespace("shop")).unwrap_err();
        assert!(
            refusal.contains("30016 belongs to Service default/web"),
            "{refusal}"
        );
    }

    fn state_with(service: Service) -> State {
        let mut state = state([]);
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes: vec![Change::create(Object::from(service))],
        };
        assert!(state.apply(&entry).iter().all(Result::is_ok));
        state
    }

    #[test]
    fn services_of_one_write_do_not_get_the_same() {
        let state = state([]);
        let ranges = Settings::default().services;
        let mut allocation = Allocation::new(&state, &ranges, 0);
        let mut addresses = BTreeSet::new();
        for name in ["a", "b", "c"] {
            let mut service = service(name).build();
            allocation.complete(&mut service).unwrap();
            addresses.insert(service.spec.cluster_ip);
        }
        assert_eq!(addresses.len(), 3);
    }

    #[test]
    fn a_second_ip_family_is_optional_if_preferred_and_refused_if_required() {
        let state = state([]);
        let ranges = Settings::default().services;
        let mut preferring = service("web").build();
        preferring.spec.ip_family_policy = Some(IpFamilyPolicy::PreferDualStack);
        Allocation::new(&state, &ranges, 0)
            .complete(&mut preferring)
            .unwrap();
        assert_eq!(preferring.spec.ip_families, [IpFamily::IPv4]);
        preferring.spec.ip_family_policy = Some(IpFamilyPolicy::RequireDualStack);
        let errors = Allocation::new(&state, &ranges, 0)
            .complete(&mut preferring)
            .unwrap_err();
        assert_eq!(errors[0].field, "spec.ipFamilyPolicy");
    }
}
