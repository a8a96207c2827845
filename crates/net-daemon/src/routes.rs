//! The HTTP routes of the mesh. Their proxy and its tables exist only from the first route on.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, OnceLock},
};

use skep_net_gateway::{Name, plan::RoutePlan};
use skep_net_ingress::MeshProxy;
use skep_net_plan::facts::Facts;
use skep_sys::Locked;

#[derive(Default)]
pub(crate) struct Routes {
    proxy: OnceLock<Arc<MeshProxy>>,
    /// All routes, while the next commit has to build the tables anew.
    pending: Mutex<Option<BTreeMap<Name, RoutePlan>>>,
}

impl Routes {
    pub(crate) fn proxy(&self) -> Option<&Arc<MeshProxy>> {
        self.proxy.get()
    }

    pub(crate) fn begin_snapshot(&self) {
        *self.pending.locked() = Some(BTreeMap::new());
    }

    /// `None` removes the route.
    pub(crate) fn put(&self, name: Name, plan: Option<RoutePlan>) {
        let mut pending = self.pending.locked();
        if let Some(proxy) = self.proxy().filter(|_| pending.is_none()) {
            return proxy.put_route(name, plan);
        }
        let all = pending.get_or_insert_default();
        all.remove(&name);
        all.extend(plan.map(|plan| (name, plan)));
    }

    pub(crate) fn commit(&self, facts: &Facts, directory: &Path) {
        match (self.pending.locked().take(), self.proxy()) {
            (None, Some(proxy)) => proxy.settle(),
            (Some(all), proxy) if proxy.is_some() || !all.is_empty() => {
                let proxy = self
                    .proxy
                    .get_or_init(|| Arc::new(MeshProxy::new(directory.to_owned())));
                proxy.replace(facts.objects(), all.into_iter());
            }
            _ => {}
        }
    }
}
