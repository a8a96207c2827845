//! `skep.v1.Upgrades`.

use std::{future::ready, sync::Arc};

use futures::{StreamExt, stream::BoxStream};
use skep_grpc::upgrades_server::Upgrades;
use skep_pki::Identity;
use skep_proto::{FollowUpgradeRequest, UpgradeOrder};
use skep_upgrade::Role;
use tokio_stream::wrappers::WatchStream;
use tonic::{Request, Response, Status};

use crate::{
    authorize::check_own_node,
    tasks::upgrade::{Upgrader, order_for},
};

#[derive(Clone)]
pub(crate) struct UpgradesService(pub Arc<Upgrader>);

#[tonic::async_trait]
impl Upgrades for UpgradesService {
    type FollowStream = BoxStream<'static, Result<UpgradeOrder, Status>>;

    async fn follow(
        &self,
        request: Request<FollowUpgradeRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        let name = &request.get_ref().node_name;
        check_own_node(request.extensions().get::<Identity>(), name)?;
        let id = Role::Node.id(name);
        let mut sent = None;
        let orders = WatchStream::new(self.0.published.subscribe()).filter_map(move |upgrade| {
            let order = order_for(upgrade.as_ref(), &id);
            let is_new = sent.replace(order.clone()).as_ref() != Some(&order);
            ready(is_new.then_some(Ok(order)))
        });
        Ok(Response::new(
            orders
                .take_until(self.0.replica.shutdown.clone().cancelled_owned())
                .boxed(),
        ))
    }
}
