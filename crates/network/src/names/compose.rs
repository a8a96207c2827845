//! Docker's names for the services of stacks: `my_db`, `tasks.my_db`, and `shop_my_db` from any namespace.

use skep_api::{
    ObjectKey, Service,
    stack::{COMPOSE_NAME, object_name},
};

use super::Names;

impl Names<'_> {
    /// The Service that a name below the cluster domain stands for in Docker's naming. Only Services with the annotation
    /// [`COMPOSE_NAME`] have such names.
    pub(super) fn compose_service(self, below: &str) -> Option<ObjectKey> {
        let (name, namespace) = below.strip_suffix(".svc")?.rsplit_once('.')?;
        if !name.contains(['_', '.']) && !name.starts_with(|c: char| c.is_ascii_digit()) {
            return None;
        }
        let mut forms = [Some(name), name.strip_prefix("tasks.")].into_iter().flatten();
        forms.find_map(|name| {
            self.annotated(namespace, name).or_else(|| {
                let (stack, name) = name.split_once('_')?;
                self.annotated(stack, name)
            })
        })
    }

    fn annotated(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        let key = ObjectKey::new(namespace, object_name(name));
        let annotations = &self.facts.get::<Service>(&key)?.metadata.annotations;
        let mut spellings = annotations.get(COMPOSE_NAME)?.split(',');
        spellings.any(|known| known == name).then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::names::testing::{settings, shop};

    #[test]
    fn only_annotated_services_have_dockers_names() {
        let (mut facts, settings) = (shop(), settings());
        let metadata = json!({"name": "my-db", "namespace": "shop", "annotations": {COMPOSE_NAME: "my_db"}});
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {}});
        facts.set(&serde_json::from_value(service).unwrap());
        let find = |name| Names::new(&facts, &settings).compose_service(name);
        for name in ["my_db.shop.svc", "tasks.my_db.shop.svc", "shop_my_db.other.svc"] {
            assert_eq!(find(name), Some(ObjectKey::new("shop", "my-db")), "{name}");
        }
        for name in ["my.db.shop.svc", "my_db.other.svc", "shop_web.shop.svc"] {
            assert_eq!(find(name), None, "{name}");
        }
    }
}
