# The kind by which Multus describes further networks of pods.
group: k8s.cni.cncf.io
categories: []
kinds:
- kind: NetworkAttachmentDefinition
  plural: network-attachment-definitions
  shortNames: [net-attach-def, nad]
  scope: Namespaced
  versions: [v1]
  description: A network of the nodes on which pods get a second interface, if their annotation k8s.v1.cni.cncf.io/networks names it.
  optionalSpec: true
  spec:
    type: object
    properties:
      config:
        type: string
        description: A CNI configuration in JSON. Its type is macvlan, ipvlan or vlan, and that of its ipam static, dhcp, host-local or whereabouts.
