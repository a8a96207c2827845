//! Validates disruption budgets, tiers, pools and priority classes.

use super::{meta, node, selector, workload};
use crate::{
    IntOrString, NodePool, NodePoolSpec, PodDisruptionBudget, PoolAutoscaling, PriorityClass, Reason,
    WorkloadTier, errors::Errors, names, path::Path,
};

/// Checks a disruption budget, whose spec is found at `path`.
pub(crate) fn budget(budget: &PodDisruptionBudget, path: &Path<'_>, errors: &mut Errors) {
    let spec = &budget.spec;
    bounds(
        spec.min_available.as_ref(),
        spec.max_unavailable.as_ref(),
        path,
        errors,
    );
    if let Some(wanted) = &spec.selector {
        selector::check(wanted, &path.field("selector"), errors);
    }
}

/// Exactly one of the two has to be set: a count, or a percentage of at most 100%.
fn bounds(min: Option<&IntOrString>, max: Option<&IntOrString>, path: &Path<'_>, errors: &mut Errors) {
    if min.is_some() && max.is_some() {
        errors.invalid(
            path,
            "minAvailable and maxUnavailable exclude each other: write one of them",
        );
    }
    for (field, value) in [("minAvailable", min), ("maxUnavailable", max)] {
        let Some(value) = value else { continue };
        let path = path.field(field);
        workload::count(value, &path, errors);
        if value.percent().is_some_and(|percent| percent > 100) {
            errors.invalid(&path, format!("{value} is more than 100%"));
        }
    }
}

/// Checks a tier, whose spec is found at `path`.
pub(crate) fn tier(tier: &WorkloadTier, path: &Path<'_>, errors: &mut Errors) {
    let spec = &tier.spec;
    let name = &tier.metadata.name;
    errors.about(
        &Path::ROOT.field("metadata").field("name"),
        name,
        names::label_value(name),
    );
    if let Some(budget) = &spec.disruption_budget {
        let path = path.field("disruptionBudget");
        let min = budget.min_available.as_ref();
        let max = budget.max_unavailable.as_ref();
        if min.is_none() && max.is_none() {
            errors.required(
                &path,
                "is empty; write minAvailable or maxUnavailable, or leave it out",
            );
        }
        bounds(min, max, &path, errors);
    }
    if let Some(spread) = &spec.spread {
        let path = path.field("spread");
        let key = path.field("topologyKey");
        if spread.topology_key.is_empty() {
            errors.required(&key, "is missing; write for example topology.kubernetes.io/zone");
        } else {
            errors.about(
                &key,
                &spread.topology_key,
                names::qualified_name(&spread.topology_key),
            );
        }
        meta::between(
            spread.max_skew,
            1,
            i32::MAX.into(),
            &path.field("maxSkew"),
            errors,
        );
    }
    for (field, name) in [
        ("priorityClassName", &spec.priority_class_name),
        ("nodePool", &spec.node_pool),
    ] {
        if !name.is_empty() {
            errors.about(&path.field(field), name, names::dns_subdomain(name));
        }
    }
    if let Some(percent) = spec.requests_percent_of_limits {
        meta::between(percent, 1, 100, &path.field("requestsPercentOfLimits"), errors);
    }
}

/// Checks a pool, whose spec is found at `path`.
pub(crate) fn pool(pool: &NodePool, path: &Path<'_>, errors: &mut Errors) {
    let spec = &pool.spec;
    let name = &pool.metadata.name;
    errors.about(
        &Path::ROOT.field("metadata").field("name"),
        name,
        names::label_value(name),
    );
    let labels = path.field("labels");
    meta::labels(&spec.labels, &labels, errors);
    if spec.labels.contains_key(crate::well_known::POOL) {
        errors.forbidden(
            &labels.key(crate::well_known::POOL),
            "must be left out: it is what makes a node a member of a pool",
        );
    }
    node::taints(&spec.taints, &path.field("taints"), errors);
    let zones = path.field("zones");
    for (index, zone) in spec.zones.iter().enumerate() {
        meta::required(zone, &zones.index(index), errors);
        errors.about(&zones.index(index), zone, names::label_value(zone));
        if spec.zones[..index].contains(zone) {
            errors.duplicate(&zones.index(index), zone);
        }
    }
    for (field, price) in [
        ("pricePerHour", spec.price_per_hour),
        ("onDemandPricePerHour", spec.on_demand_price_per_hour),
    ] {
        if let Some(price) = price.filter(crate::Quantity::is_negative) {
            errors.invalid(&path.field(field), format!("{price} is below 0"));
        }
    }
    if let Some(settings) = &spec.autoscaling {
        autoscaled_size(spec, &path.field("maxPerZone"), errors);
        autoscaling(settings, &path.field("autoscaling"), errors);
    }
    meta::non_negative(spec.min_per_zone, &path.field("minPerZone"), errors);
    if let Some(most) = spec.max_per_zone {
        meta::non_negative(most, &path.field("maxPerZone"), errors);
        if most < spec.min_per_zone {
            let message = format!("{most} is less than minPerZone, which is {}", spec.min_per_zone);
            errors.invalid(&path.field("maxPerZone"), message);
        }
    }
}

fn autoscaled_size(spec: &NodePoolSpec, path: &Path<'_>, errors: &mut Errors) {
    let Some(per_zone) = spec.max_per_zone else {
        return errors.required(
            path,
            "is missing; an autoscaled pool needs a limit, for example 20",
        );
    };
    let nodes = usize::try_from(per_zone).unwrap_or(0) * spec.zones.len().max(1);
    let limit = PoolAutoscaling::MACHINES_MAX;
    if nodes > limit {
        errors.invalid(
            path,
            format!(
                "makes {nodes} nodes in all zones, an autoscaled pool may have {limit}: use several pools"
            ),
        );
    }
}

fn autoscaling(settings: &PoolAutoscaling, path: &Path<'_>, errors: &mut Errors) {
    const WEEK: i64 = 7 * 24 * 3600;
    meta::reference(&settings.provider, &path.field("provider"), errors);
    for (field, value, min, max) in [
        ("scaleUpAfterSeconds", settings.scale_up_after_seconds, 0, WEEK),
        (
            "scaleDownAfterSeconds",
            settings.scale_down_after_seconds,
            0,
            WEEK,
        ),
        ("cooldownSeconds", settings.cooldown_seconds, 0, WEEK),
        (
            "provisionTimeoutSeconds",
            settings.provision_timeout_seconds,
            10,
            WEEK,
        ),
        ("idleBelowPercent", settings.idle_below_percent, 1, 100),
    ] {
        meta::between(value, min, max, &path.field(field), errors);
    }
    let resources = &settings.resources;
    let path = path.field("resources");
    for name in ["cpu", "memory"] {
        if !resources.is_empty() && !resources.contains_key(name) {
            errors.required(&path.key(name), "is missing; write what a new node has for pods");
        }
    }
    for (name, amount) in resources.iter().filter(|(_, amount)| amount.is_negative()) {
        errors.invalid(&path.key(name), format!("{amount} is below 0"));
    }
}

pub(crate) fn priority_class(class: &PriorityClass, path: &Path<'_>, errors: &mut Errors) {
    let name = class.metadata.name.as_str();
    let own = [PriorityClass::CLUSTER_CRITICAL, PriorityClass::NODE_CRITICAL].contains(&name);
    if name.starts_with(PriorityClass::SYSTEM_PREFIX) && !own {
        let message = "names that begin with system- are the cluster's own: choose another one";
        errors.push(&path.field("metadata").field("name"), Reason::Forbidden, message);
    }
    if class.value > PriorityClass::VALUE_MAX && !own {
        let message = format!(
            "{} is more than {}, above which are the cluster's own classes",
            class.value,
            PriorityClass::VALUE_MAX
        );
        errors.invalid(&path.field("value"), message);
    }
}
