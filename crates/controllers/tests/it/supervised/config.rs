//! Rollouts after a change of a config map or secret.

use serde_json::json;
use skep_api::{
    ConfigMap, Secret,
    rollout::{CANARY, ROLL_ON_CONFIG_CHANGE, Request},
};
use skep_state::Propagation;
use skep_test_kit::{config_map, secret};

use super::{Sim, Web, each_kind};

fn configure(web: &mut Web) {
    web.sim.create(config_map("app"));
    web.sim.create(config_map("other"));
    web.sim.create(secret("key"));
    web.edit(|web| {
        let spec = &mut web["spec"]["template"]["spec"];
        spec["containers"][0]["envFrom"] = json!([{ "configMapRef": { "name": "app" } }]);
        spec["volumes"] = json!([{ "name": "key", "secret": { "secretName": "key" } }]);
    });
    web.run(20);
}

fn rolls(web: &mut Web, change: impl FnOnce(&mut Sim)) -> bool {
    let before = web.status().revision.clone();
    change(&mut web.sim);
    web.sim.advance(20);
    web.status().revision != before
}

fn change(name: &str) -> impl FnOnce(&mut Sim) {
    move |sim| sim.edit::<ConfigMap>(name, |map| map.data.entry("a".to_owned()).or_default().push('x'))
}

#[test]
fn only_changed_data_in_use_rolls_and_only_when_requested() {
    each_kind(&[], |web| {
        configure(web);
        assert!(!rolls(web, change("app")));
        assert!(
            web.annotate(ROLL_ON_CONFIG_CHANGE, "true").is_complete(),
            "asking is no change"
        );
        assert!(!rolls(web, change("other")));
        let entry = [("a".to_owned(), "YQ==".to_owned())];
        assert!(!rolls(web, |sim| sim.edit::<ConfigMap>("app", |map| map
            .metadata
            .annotations
            .extend(entry.clone()))));
        assert!(rolls(web, change("app")));
        assert!(rolls(web, |sim| sim
            .edit::<Secret>("key", |secret| secret.data.extend(entry))));
        assert!(!rolls(web, |sim| sim.delete::<ConfigMap>("app", Propagation::Background)));
        assert!(rolls(web, |sim| sim.create(config_map("app"))));
        assert!(!rolls(
            web.annotate(ROLL_ON_CONFIG_CHANGE, "false"),
            change("app")
        ));
    });
}

#[test]
fn a_rollback_does_not_start_the_rollout_again() {
    each_kind(&[(ROLL_ON_CONFIG_CHANGE, "true")], |web| {
        configure(web);
        assert!(rolls(
            web.annotate(CANARY, "[{pods: 1}, {pause: manual}]"),
            change("app")
        ));
        web.request(Request::Abort).run(30);
        assert!(web.is_complete() && web.rolled_back().is_some());
    });
}
