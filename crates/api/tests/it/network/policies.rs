//! Defaults and validation of network and egress policies.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{Kind, merge};

use super::{admitted, completed, document, refused};

#[test]
fn a_policy_restricts_the_directions_that_it_has_rules_for() {
    completed(
        Kind::NetworkPolicy,
        "{podSelector: {}}",
        &expect![[r#"
        podSelector: {}
        policyTypes:
        - Ingress
    "#]],
    );
    completed(
        Kind::NetworkPolicy,
        "{egress: [{ports: [{port: 443}]}]}",
        &expect![[r#"
            egress:
            - ports:
              - port: 443
                protocol: TCP
            podSelector: {}
            policyTypes:
            - Ingress
            - Egress
        "#]],
    );
    completed(
        Kind::NetworkPolicy,
        "{policyTypes: [Ingress], egress: [{}]}",
        &expect![[r#"
            egress:
            - {}
            podSelector: {}
            policyTypes:
            - Ingress
            warning spec.egress: has no effect, as policyTypes does not list Egress
        "#]],
    );
}

#[test]
fn a_policy_applied_with_new_rules_restricts_their_direction_too() {
    let manifest = |spec| document(Kind::NetworkPolicy, spec);
    let applied = |live: &Value, old: &Value, new: &Value| {
        let merged = merge::three_way(Some(old), live, new, Kind::NetworkPolicy);
        admitted(merged).object.to_value()["spec"]["policyTypes"].clone()
    };
    let before = manifest("{ingress: [{}]}");
    let after = manifest("{ingress: [{}], egress: [{}]}");
    let live = admitted(before.clone()).object.to_value();
    assert_eq!(applied(&live, &before, &after), json!(["Ingress", "Egress"]));
    let live = admitted(after.clone()).object.to_value();
    assert_eq!(applied(&live, &after, &before), json!(["Ingress"]));
    // Somebody else has closed the other direction, which the manifest does not mention.
    let mut live = admitted(before.clone()).object.to_value();
    live["spec"]["policyTypes"] = json!(["Ingress", "Egress"]);
    assert_eq!(applied(&live, &before, &before), json!(["Ingress", "Egress"]));
}

#[test]
fn rules_of_network_policies_are_sound() {
    refused(
        document(
            Kind::NetworkPolicy,
            "{podSelector: {matchLabels: {a: b c}}, policyTypes: [Egress, Egress],
              ingress: [{from: [{}, {podSelector: {}, ipBlock: {cidr: 10.0.0.0/8}}]}],
              egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.0.0.0/8, 11.0.0.0/16, x]}}, {ipBlock: {}}],
                ports: [{port: 0}, {port: a b}, {endPort: 9}, {port: http, endPort: 9}, {port: 90, endPort: 80}, {port: 90, endPort: 99999}]}]}",
        ),
        &expect![[r#"
            spec.podSelector.matchLabels[a]: `b c` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            spec.ingress[0].from[0]: needs podSelector, namespaceSelector or ipBlock; `podSelector: {}` stands for all pods of the namespace
            spec.ingress[0].from[1].ipBlock: must be left out beside podSelector and namespaceSelector: write it as an entry of its own
            spec.egress[0].ports[0].port: 0 is not between 1 and 65535
            spec.egress[0].ports[1].port: `a b` must consist of lower-case letters, digits and single `-`, with at least one letter, and start and end with a letter or digit
            spec.egress[0].ports[2].endPort: must be left out unless port is a number
            spec.egress[0].ports[3].endPort: must be left out unless port is a number
            spec.egress[0].ports[4].endPort: 80 is less than port, which is 90
            spec.egress[0].ports[5].endPort: 99999 is not between 1 and 65535
            spec.egress[0].to[0].ipBlock.except[0]: `10.0.0.0/8` is not a part of cidr, which is `10.0.0.0/8`
            spec.egress[0].to[0].ipBlock.except[1]: `11.0.0.0/16` is not a part of cidr, which is `10.0.0.0/8`
            spec.egress[0].to[0].ipBlock.except[2]: `x` is not a range of addresses such as 10.64.3.0/24
            spec.egress[0].to[1].ipBlock.cidr: is missing"#]],
    );
}

#[test]
fn rules_of_egress_policies_are_sound() {
    refused(
        document(
            Kind::EgressPolicy,
            "{egress: [{names: ['*', 'a.*.com', 10.0.0.1, '*.example.com'], ports: [{port: http}]}, {}]}",
        ),
        &expect![[r#"
            spec.egress[0].names[0]: `*` may have `*` only as its whole first part, such as *.example.com
            spec.egress[0].names[1]: `a.*.com` may have `*` only as its whole first part, such as *.example.com
            spec.egress[0].names[2]: `10.0.0.1` is an IP address, should be a DNS name
            spec.egress[0].ports[0].port: must be a number: hosts outside the cluster have no names for their ports
            spec.egress[1].names: is missing; write for example api.example.com or *.example.com"#]],
    );
    refused(
        document(Kind::EgressPolicy, "{}"),
        &expect!["spec.egress: is missing; write for example `- names: [api.example.com]`"],
    );
}
