# The kinds that configure MetalLB for layer 2.
group: metallb.io
categories: []

shapes:
- &texts {type: array, items: {type: string}}
- &count {type: integer, format: int64}
- &selector
  type: object
  x-kubernetes-map-type: atomic
  properties:
    matchLabels: {type: object, additionalProperties: {type: string}}
    matchExpressions:
      type: array
      items:
        type: object
        required: [key, operator]
        properties: {key: {type: string}, operator: {type: string, enum: [In, NotIn, Exists, DoesNotExist]}, values: *texts}
- &selectors {type: array, items: *selector}

kinds:
- kind: IPAddressPool
  plural: ipaddresspools
  scope: Namespaced
  versions: [v1beta1]
  description: Addresses for Services of type LoadBalancer. skep keeps an AddressPool of the same name for it.
  columns:
  - {name: Auto Assign, type: boolean, jsonPath: .spec.autoAssign}
  - {name: Avoid Buggy IPs, type: boolean, jsonPath: .spec.avoidBuggyIPs}
  - {name: Addresses, type: string, jsonPath: .spec.addresses}
  spec:
    type: object
    required: [addresses]
    properties:
      addresses: {<<: *texts, description: Ranges such as 192.168.1.200-192.168.1.220 and blocks such as 192.168.1.224/28.}
      autoAssign: {type: boolean, default: true, description: False if a Service has to ask for the pool or for one of its addresses.}
      avoidBuggyIPs: {type: boolean, default: false, description: Leaves out the addresses whose last byte is 0 or 255.}
      serviceAllocation:
        type: object
        description: Reserves the pool for some Services, as in an AddressPool.
        properties: {priority: {type: integer}, namespaces: *texts, namespaceSelectors: *selectors, serviceSelectors: *selectors}
  status:
    type: object
    properties: {assignedIPv4: *count, assignedIPv6: *count, availableIPv4: *count, availableIPv6: *count}

- kind: L2Advertisement
  plural: l2advertisements
  scope: Namespaced
  versions: [v1beta1]
  description: Lets nodes answer ARP requests for the addresses of IPAddressPools in its namespace.
  columns:
  - {name: IPAddressPools, type: string, jsonPath: .spec.ipAddressPools}
  - {name: IPAddressPool Selectors, type: string, jsonPath: .spec.ipAddressPoolSelectors}
  - {name: Interfaces, type: string, jsonPath: .spec.interfaces}
  optionalSpec: true
  spec:
    type: object
    properties:
      ipAddressPools: {<<: *texts, description: Pools by name. With neither names nor selectors it is for all pools.}
      ipAddressPoolSelectors: {<<: *selectors, description: Further pools by their labels.}
      nodeSelectors: {<<: *selectors, description: A node has to match one of these. All nodes may answer if there is none.}
      interfaces: {<<: *texts, description: Has no effect in skep.}
      serviceSelectors: {<<: *selectors, description: Has no effect in skep.}
      preferredNodeSelectors:
        type: array
        description: Has no effect in skep.
        items: {type: object, properties: {weight: {type: integer, format: int32}, preference: *selector}}
  status: {type: object}
