//! Specs of network policies, each with a way of its own to choose pods, peers or ports.

/// In YAML, one for each policy. Pods have the labels `pod: a` to `c`, their namespaces `ns: x` to `z`; the port 81/UDP is `dns` in
/// every pod, and `http` is 80/TCP in `x` and 81/TCP elsewhere.
pub(super) const SPECS: [&str; 32] = [
    // Nothing is allowed.
    "{podSelector: {}}",
    "{podSelector: {}, policyTypes: [Egress]}",
    "{podSelector: {}, policyTypes: [Ingress, Egress]}",
    "{podSelector: {matchLabels: {pod: a}}, policyTypes: [Ingress]}",
    // Everything is, in one direction or both.
    "{podSelector: {}, ingress: [{}]}",
    "{podSelector: {}, egress: [{}]}",
    "{podSelector: {}, policyTypes: [Ingress, Egress], ingress: [{}], egress: [{}]}",
    "{podSelector: {}, policyTypes: [Egress], ingress: [{}]}",
    // Selectors.
    "{podSelector: {matchExpressions: [{key: pod, operator: In, values: [a, b]}]}, ingress: [{from: [{podSelector: {matchLabels: {pod: c}}}]}]}",
    "{podSelector: {matchExpressions: [{key: pod, operator: NotIn, values: [a]}]}, ingress: [{from: [{namespaceSelector: {matchLabels: {ns: 'y'}}}]}]}",
    "{podSelector: {matchExpressions: [{key: pod, operator: Exists}]}, ingress: [{from: [{namespaceSelector: {}}]}]}",
    "{podSelector: {matchExpressions: [{key: pod, operator: DoesNotExist}]}}",
    "{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchExpressions: [{key: ns, operator: NotIn, values: [x]}]}}]}]}",
    "{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: z}}}]}]}",
    "{podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}",
    // Both selectors of one entry count, and each entry by itself.
    "{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {ns: 'y'}}, podSelector: {matchLabels: {pod: b}}}]}]}",
    "{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {ns: 'y'}}}, {podSelector: {matchLabels: {pod: b}}}]}]}",
    // Ports.
    "{podSelector: {}, ingress: [{ports: [{port: 80}]}]}",
    "{podSelector: {}, ingress: [{ports: [{port: 81, protocol: UDP}, {port: 80, protocol: TCP}]}]}",
    "{podSelector: {}, ingress: [{ports: [{port: http}, {port: dns, protocol: UDP}]}]}",
    "{podSelector: {}, ingress: [{ports: [{port: 81, endPort: 90}, {port: 70, endPort: 80, protocol: UDP}]}]}",
    "{podSelector: {}, ingress: [{ports: [{protocol: UDP}]}]}",
    "{podSelector: {}, ingress: [{ports: [{protocol: SCTP, port: 80}]}]}",
    // Addresses: each node has a block of its own.
    "{podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 10.64.2.0/24}}]}]}",
    "{podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 10.64.0.0/16, except: [10.64.2.0/24, 10.64.1.2/32]}}]}]}",
    "{podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.64.2.0/24]}}]}, {from: [{ipBlock: {cidr: 10.64.2.2/32}}]}]}",
    // Connections from the pods.
    "{podSelector: {}, policyTypes: [Egress], egress: [{to: [{podSelector: {matchLabels: {pod: b}}}]}]}",
    "{podSelector: {}, policyTypes: [Egress], egress: [{to: [{namespaceSelector: {matchLabels: {ns: z}}}], ports: [{port: http}]}]}",
    "{podSelector: {matchLabels: {pod: a}}, policyTypes: [Egress], egress: [{to: [{ipBlock: {cidr: 10.64.3.0/24}}], ports: [{port: 80, endPort: 81}]}]}",
    "{podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 81, protocol: UDP}, {port: http}]}]}",
    // Both directions.
    "{podSelector: {}, ingress: [{from: [{podSelector: {}}]}], egress: [{to: [{namespaceSelector: {matchLabels: {ns: x}}}]}]}",
    "{podSelector: {}, ingress: [{from: [{namespaceSelector: {}}], ports: [{port: 80}]}], egress: [{to: [{podSelector: {}}], ports: [{protocol: TCP}]}, {ports: [{port: dns, protocol: UDP}]}]}",
];
