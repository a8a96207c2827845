//! Finds the holders of addresses and ports, and refuses a Service that conflicts with them.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{ADDRESS_SHARING_SINCE, Object, ObjectKey, Service};

use super::{Claim, claims_of};
use crate::{Refusal, State};

/// The format of the state that brought Services, and with them this rule.
const SINCE: u32 = 3;

impl State {
    /// The Service that has this address or port; the first of those that share it.
    pub fn holder(&self, claim: Claim) -> Option<&ObjectKey> {
        self.holders(claim).next()
    }

    /// The Services that have this address of a pool.
    pub fn services_at(&self, address: IpAddr) -> impl Iterator<Item = &Service> {
        self.holders(Claim::LoadBalancerIp(address))
            .filter_map(|key| self.get(key))
    }

    /// How many addresses of load balancers there are from the first to the last address.
    pub fn load_balancer_ips(&self, first: IpAddr, last: IpAddr) -> usize {
        let rows = self.indexes.claims.starting_at(Claim::LoadBalancerIp(first));
        let claims = rows.map(|(claim, _)| claim);
        let claims = claims.take_while(|claim| *claim <= Claim::LoadBalancerIp(last));
        claims.collect::<BTreeSet<_>>().len()
    }

    /// Refuses what another Service has already.
    pub(crate) fn check_claims(&self, object: &Object, before: Option<&Object>) -> Result<(), Refusal> {
        let Object::Service(service) = object else {
            return Ok(());
        };
        if self.format() < SINCE {
            return Ok(());
        }
        let key = object.key();
        let old = claims_of(before);
        for claim in claims_of(Some(object)) {
            let is_new = !old.contains(&claim);
            let mut others = self.holders(claim).filter(|holder| **holder != key);
            let taken =
                others.find_map(|holder| Some((holder, self.contested(claim, is_new, service, holder)?)));
            if let Some((holder, claim)) = taken {
                return Err(Refusal::Taken {
                    kind: object.kind(),
                    claim,
                    holder: holder.to_string(),
                    key: key.clone(),
                });
            }
        }
        Ok(())
    }

    /// The part of a claim that the Service cannot have beside another holder.
    ///
    /// Services that share an address change their key or policy one after the other, so only a common port is refused then.
    fn contested(&self, claim: Claim, is_new: bool, service: &Service, holder: &ObjectKey) -> Option<String> {
        if !matches!(claim, Claim::LoadBalancerIp(_)) || self.format() < ADDRESS_SHARING_SINCE {
            return is_new.then(|| claim.to_string());
        }
        let holder = self.get::<Service>(holder)?;
        if is_new {
            return service.sharing_conflict(holder).map(|_| claim.to_string());
        }
        let port = service.common_port(holder)?;
        Some(format!("port {} of {claim}", port.label()))
    }

    fn holders(&self, claim: Claim) -> impl Iterator<Item = &ObjectKey> {
        let rows = self.indexes.claims.starting_at(claim);
        rows.take_while(move |(found, _)| *found == claim)
            .map(|(_, key)| key)
    }
}
