//! Docker's names for the services of stacks: `my_db`, `tasks.my_db`, `shop-my_db-1` and `my_db.shop_default`, and `shop_my_db` from
//! any namespace.
//!
//! The annotation [`COMPOSE_NAME`] lists the spellings of a name, the beginnings of container names (`shop-my_db-`), and networks
//! after a dot (`.shop_default`).

use skep_api::{
    ObjectKey, Service,
    stack::{COMPOSE_NAME, member_name},
};

use super::{Answer, Names, RecordType, lookup::normal, name::Name, services::Addressing};

impl Names<'_> {
    /// Answers a pod of `namespace` that asks for a name of its own stack without a search domain, as in `db.`.
    pub fn lookup_in_stack(self, namespace: &str, name: &str, wanted: RecordType) -> Option<Answer> {
        let name = normal(name);
        let service = self.without_search_domain(namespace, &name)?;
        let mut answer = self.at(Name::Service(service), &name, wanted).unwrap_or_default();
        answer.records.retain(|record| wanted.includes(&record.data));
        Some(answer)
    }

    /// The Service that a name below the cluster domain stands for in Docker's naming. Only Services with the annotation
    /// [`COMPOSE_NAME`] have such names, and they hide no name of Kubernetes.
    pub(super) fn compose_service(self, below: &str) -> Option<ObjectKey> {
        let (name, namespace) = below.strip_suffix(".svc")?.rsplit_once('.')?;
        let is_taken = match Name::parse(below) {
            Name::Service(key) => self.facts.get::<Service>(&key).is_some(),
            Name::Host { service, host } => !self.hosts(&service, host).is_empty(),
            _ => false,
        };
        if is_taken {
            return None;
        }
        self.on_networks(namespace, name).or_else(|| {
            let (stack, name) = name.strip_prefix("tasks.").unwrap_or(name).split_once('_')?;
            self.spelled(stack, name)
        })
    }

    /// On a network of the engine, a pod asks without search domains, so its names without a dot are completed here.
    pub(super) fn without_search_domain(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        if self.client.is_none() || name.contains('.') {
            return self.on_networks(namespace, name);
        }
        let plain = || {
            Some(ObjectKey::new(namespace, name)).filter(|key| {
                self.service(key)
                    .is_some_and(|service| !matches!(service, Addressing::Alias(_)))
            })
        };
        self.compose_service(&format!("{name}.{namespace}.svc"))
            .or_else(plain)
    }

    fn on_networks(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        self.own_service(namespace, name)
            .or_else(|| self.shared_service(namespace, name))
    }

    /// The Service of a name that holds within a stack. Stacks on other networks do not see these, as they may look like names in the internet.
    pub(super) fn own_service(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        let short = |name| {
            self.spelled(namespace, name)
                .or_else(|| self.container(namespace, name))
        };
        let mut on_networks = name.match_indices('.').map(|(dot, _)| name.split_at(dot));
        short(name)
            .or_else(|| self.spelled(namespace, name.strip_prefix("tasks.")?))
            .or_else(|| {
                on_networks.find_map(|(name, network)| short(name).filter(|key| self.lists(key, network)))
            })
    }

    fn spelled(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        Some(ObjectKey::new(namespace, member_name(name))).filter(|key| self.lists(key, name))
    }

    /// `PROJECT-SERVICE-NUMBER`. Project and service may contain the separator themselves.
    fn container(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        let start = name.trim_end_matches(|c: char| c.is_ascii_digit());
        let both = start.strip_suffix(['-', '_']).filter(|_| start != name)?;
        let services = both.match_indices(['-', '_']).map(|(at, _)| &both[at + 1..]);
        let mut keys = services.map(|service| ObjectKey::new(namespace, member_name(service)));
        keys.find(|key| self.lists(key, start))
    }

    fn lists(self, service: &ObjectKey, item: &str) -> bool {
        let service = self.facts.get::<Service>(service);
        let items = service.and_then(|service| service.metadata.annotations.get(COMPOSE_NAME));
        items.is_some_and(|items| items.split(',').any(|known| known == item))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        facts::Facts,
        names::{
            Data,
            testing::{settings, shop},
        },
    };

    const LONG: &str = "a-service-whose-name-has-more-than-fifty-characters-in-it";

    fn stack() -> Facts {
        let mut facts = shop();
        for (name, items) in [
            (
                "my_db",
                "my_db,my_shop-my_db-,my_shop_my_db_,.my_shop_default,.db",
            ),
            ("my_shop-my_db-7", "my_shop-my_db-7"),
            ("db-1", "db-1,.db"),
            (LONG, LONG),
        ] {
            let metadata =
                json!({"name": member_name(name), "namespace": "shop", "annotations": {COMPOSE_NAME: items}});
            let spec = json!({"clusterIP": "10.96.1.9"});
            let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec});
            facts.set(&serde_json::from_value(service).unwrap());
        }
        facts
    }

    #[test]
    fn only_annotated_services_have_dockers_names() {
        let facts = stack();
        let settings = settings();
        let find = |name: &str| {
            Some(
                Names::new(&facts, &settings)
                    .compose_service(&format!("{name}.svc"))?
                    .name,
            )
        };
        for name in [
            "my_db.shop",
            "tasks.my_db.shop",
            "shop_my_db.other",
            "my_shop-my_db-1.shop",
            "my_shop_my_db_12.shop",
            "my_db.my_shop_default.shop",
            "my_shop-my_db-1.my_shop_default.shop",
            "my_db.db.shop",
        ] {
            assert_eq!(find(name).as_deref(), Some("my-db"), "{name}");
        }
        for name in [
            "my.db.shop",
            "my_db.other",
            "shop_web.shop",
            "my_shop-my_db-1.other",
            "other-my_db-1.shop",
            "my_db.my_shop_back.shop",
            "db-1.db.shop",
        ] {
            assert_eq!(find(name), None, "{name}");
        }
        assert_eq!(find("my_shop-my_db-7.shop").as_deref(), Some("my-shop-my-db-7"));
        assert_eq!(find(&format!("{LONG}.shop")), Some(member_name(LONG)));
    }

    #[test]
    fn a_stacks_own_names_need_no_search_domain() {
        let facts = stack();
        let settings = settings();
        let query =
            |namespace, name, wanted| Names::new(&facts, &settings).lookup_in_stack(namespace, name, wanted);
        let records = query("shop", "My_db.", RecordType::A).unwrap().records;
        assert_eq!(records[0].data, Data::Address([10, 96, 1, 9].into()));
        let other_type = query("shop", "my_db.", RecordType::Aaaa).unwrap();
        assert!(other_type.exists && other_type.records.is_empty());
        assert_eq!(query("shop", "web.", RecordType::A), None);
        assert_eq!(query("other", "my_db.", RecordType::A), None);
    }
}
