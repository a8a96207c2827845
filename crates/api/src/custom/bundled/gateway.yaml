# The standard channel of the Gateway API 1.6, without ListenerSet.
group: gateway.networking.k8s.io
categories: [gateway-api]

shapes:
- &text {type: string, maxLength: 4096}
- &texts {type: object, additionalProperties: *text}
- &name {type: string, minLength: 1, maxLength: 253}
- &section {type: string, maxLength: 253, pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$'}
- &host {type: string, maxLength: 253, pattern: '^(\*\.)?[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$'}
- &namespace {type: string, maxLength: 63, pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'}
- &group {type: string, maxLength: 253, pattern: '^([a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$'}
- &kind {type: string, maxLength: 63, pattern: '^[A-Za-z]([A-Za-z0-9-]*[A-Za-z0-9])?$'}
- &port {type: integer, format: int32, minimum: 1, maximum: 65535}
- &header {type: string, maxLength: 256, pattern: '^[A-Za-z0-9!#$%&''*+.^_`|~-]+$'}
- &duration {type: string, maxLength: 28, pattern: '^([0-9]{1,5}(ms|s|m|h)){1,4}$'}
- &byName {type: array, maxItems: 16, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name]}
- &localRef {type: object, required: [group, kind, name], properties: {group: *group, kind: *kind, name: *name}}
- &anyRef {type: object, required: [group, kind, name], properties: {group: *group, kind: *kind, name: *name, namespace: *namespace}}
- &secretRef
  type: object
  required: [name]
  properties: {group: {<<: *group, default: ""}, kind: {<<: *kind, default: Secret}, name: *name, namespace: *namespace}
- &parentRef
  type: object
  required: [name]
  properties:
    group: {<<: *group, default: gateway.networking.k8s.io}
    kind: {<<: *kind, default: Gateway}
    name: *name
    namespace: *namespace
    sectionName: {<<: *section, description: Only the listener of this name.}
    port: {<<: *port, description: Only the listeners with this port.}
- &parentRefs {type: array, maxItems: 32, description: The Gateways or Services that the route attaches to., items: *parentRef}
- &hostnames {type: array, maxItems: 16, description: "The hosts of the route; by default, all of its listeners.", items: *host}
- &service
  group: {<<: *group, default: ""}
  kind: {<<: *kind, default: Service}
  name: *name
  namespace: {<<: *namespace, description: Another namespace than the route's has to have a ReferenceGrant.}
  port: *port
- &backend
  type: object
  required: [name]
  x-kubernetes-validations:
  - {rule: "has(self.port) || self.group != '' || self.kind != 'Service'", message: "a Service needs a port: state its number"}
- &weight {type: integer, format: int32, minimum: 0, maximum: 1000000, default: 1, description: Its share of the rule's traffic.}
- &headerValues
  <<: *byName
  items: {type: object, required: [name, value], properties: {name: *header, value: {<<: *text, minLength: 1}}}
- &headerModifier
  type: object
  properties: {set: *headerValues, add: *headerValues, remove: {type: array, maxItems: 16, x-kubernetes-list-type: set, items: {type: string}}}
- &matchType {type: string, enum: [Exact, RegularExpression], default: Exact}
- &valueMatches
  <<: *byName
  items: {type: object, required: [name, value], properties: {type: *matchType, name: *header, value: {<<: *text, minLength: 1}}}
- &pathModifier
  type: object
  required: [type]
  properties:
    type: {type: string, enum: [ReplaceFullPath, ReplacePrefixMatch]}
    replaceFullPath: {type: string, maxLength: 1024}
    replacePrefixMatch: {type: string, maxLength: 1024}
  x-kubernetes-validations:
  - rule: "has(self.replaceFullPath) == (self.type == 'ReplaceFullPath') && has(self.replacePrefixMatch) == (self.type == 'ReplacePrefixMatch')"
    message: state the field that `type` names, and not the other
- &commonFilters
  requestHeaderModifier: *headerModifier
  responseHeaderModifier: *headerModifier
  extensionRef: *localRef
  requestMirror:
    type: object
    description: Sends a copy of requests to another Service, and ignores its answers.
    required: [backendRef]
    properties:
      backendRef: {<<: *backend, properties: *service}
      percent: {type: integer, format: int32, minimum: 0, maximum: 100}
      fraction:
        type: object
        required: [numerator]
        properties: {numerator: {type: integer, format: int32, minimum: 0}, denominator: {type: integer, format: int32, minimum: 1, default: 100}}
    x-kubernetes-validations:
    - rule: "!has(self.fraction) || !has(self.percent) && self.fraction.numerator <= self.fraction.denominator"
      message: state either percent, or a fraction of at most 1
- &once
  rule: "self.all(a, a.type in ['RequestMirror', 'ExtensionRef'] || self.exists_one(b, b.type == a.type))"
  message: only RequestMirror and ExtensionRef may be repeated
- &words {type: array, maxItems: 64, x-kubernetes-list-type: set}
- &httpFilters
  type: array
  maxItems: 16
  x-kubernetes-validations:
  - *once
  - {rule: "!self.exists(a, has(a.requestRedirect)) || !self.exists(a, has(a.urlRewrite))", message: "RequestRedirect and URLRewrite exclude each other: remove one"}
  items:
    type: object
    required: [type]
    x-kubernetes-validations:
    - rule: >-
        has(self.requestHeaderModifier) == (self.type == 'RequestHeaderModifier') && has(self.responseHeaderModifier) == (self.type == 'ResponseHeaderModifier')
        && has(self.requestMirror) == (self.type == 'RequestMirror') && has(self.extensionRef) == (self.type == 'ExtensionRef')
        && has(self.requestRedirect) == (self.type == 'RequestRedirect') && has(self.urlRewrite) == (self.type == 'URLRewrite') && has(self.cors) == (self.type == 'CORS')
      message: state the field that `type` names, and no other
    properties:
      <<: *commonFilters
      type: {type: string, enum: [RequestHeaderModifier, ResponseHeaderModifier, RequestMirror, RequestRedirect, URLRewrite, ExtensionRef, CORS]}
      urlRewrite: {type: object, description: Changes host and path for the backend., properties: {hostname: *section, path: *pathModifier}}
      requestRedirect:
        type: object
        description: Answers with a redirect; what is left out stays as in the request.
        properties:
          scheme: {type: string, enum: [http, https]}
          hostname: *section
          port: *port
          path: *pathModifier
          statusCode: {type: integer, enum: [301, 302, 303, 307, 308], default: 302}
      cors:
        type: object
        description: Lets pages of other origins call the route.
        properties:
          allowOrigins: {<<: *words, items: {type: string, maxLength: 253, pattern: '^(\*|https?://(\*|(\*\.)?[A-Za-z0-9.-]+)(:[0-9]{1,5})?)$'}}
          allowMethods: {<<: *words, items: {type: string, enum: [GET, HEAD, POST, PUT, DELETE, CONNECT, OPTIONS, TRACE, PATCH, "*"]}}
          allowHeaders: {<<: *words, items: *header}
          exposeHeaders: {<<: *words, items: *header}
          allowCredentials: {type: boolean}
          maxAge: {type: integer, format: int32, minimum: 1, default: 5}
- &grpcFilters
  type: array
  maxItems: 16
  x-kubernetes-validations: [*once]
  items:
    type: object
    required: [type]
    x-kubernetes-validations:
    - rule: >-
        has(self.requestHeaderModifier) == (self.type == 'RequestHeaderModifier') && has(self.responseHeaderModifier) == (self.type == 'ResponseHeaderModifier')
        && has(self.requestMirror) == (self.type == 'RequestMirror') && has(self.extensionRef) == (self.type == 'ExtensionRef')
      message: state the field that `type` names, and no other
    properties:
      <<: *commonFilters
      type: {type: string, enum: [RequestHeaderModifier, ResponseHeaderModifier, RequestMirror, ExtensionRef]}
- &streamRules
  type: array
  minItems: 1
  maxItems: 1
  items:
    type: object
    required: [backendRefs]
    properties:
      name: *section
      backendRefs: {type: array, minItems: 1, maxItems: 16, items: {<<: *backend, properties: {<<: *service, weight: *weight}}}
- &conditions
  type: array
  maxItems: 8
  x-kubernetes-list-type: map
  x-kubernetes-list-map-keys: [type]
  items:
    type: object
    required: [type, status, reason, message, lastTransitionTime]
    properties:
      type: {type: string}
      status: {type: string, enum: ["True", "False", Unknown]}
      reason: {type: string}
      message: {type: string, maxLength: 32768}
      lastTransitionTime: {type: string, format: date-time}
      observedGeneration: {type: integer, format: int64, minimum: 0}
- &pending {type: Accepted, status: Unknown, reason: Pending, message: no controller has seen it yet, lastTransitionTime: "1970-01-01T00:00:00Z"}
- &routeStatus
  type: object
  required: [parents]
  properties:
    parents:
      type: array
      maxItems: 32
      items: {type: object, required: [parentRef, controllerName, conditions], properties: {parentRef: *parentRef, controllerName: *name, conditions: *conditions}}
- &routeKinds {type: array, maxItems: 8, items: {type: object, required: [kind], properties: {group: {<<: *group, default: gateway.networking.k8s.io}, kind: *kind}}}
- &selector
  type: object
  x-kubernetes-map-type: atomic
  properties:
    matchLabels: *texts
    matchExpressions:
      type: array
      items: {type: object, required: [key, operator], properties: {key: *text, operator: *text, values: {type: array, items: *text}}}
- &address {type: object, properties: {type: {<<: *name, default: IPAddress}, value: {type: string, maxLength: 253}}}
- &clientCheck
  type: object
  properties:
    validation:
      type: object
      required: [caCertificateRefs]
      properties:
        caCertificateRefs: {type: array, minItems: 1, maxItems: 16, description: ConfigMaps or Secrets with a `ca.crt`., items: *anyRef}
        mode: {type: string, enum: [AllowValidOnly, AllowInsecureFallback], default: AllowValidOnly}
- &age {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
- &hostsColumn {name: Hostnames, type: string, jsonPath: .spec.hostnames}
- &acceptedColumn {name: Accepted, type: string, jsonPath: '.status.parents[*].conditions[?(@.type=="Accepted")].status'}

kinds:
- kind: GatewayClass
  plural: gatewayclasses
  shortNames: [gc]
  scope: Cluster
  versions: [v1, v1beta1]
  description: Names the controller that serves the Gateways of this class.
  columns:
  - {name: Controller, type: string, jsonPath: .spec.controllerName}
  - {name: Accepted, type: string, jsonPath: '.status.conditions[?(@.type=="Accepted")].status'}
  - *age
  spec:
    type: object
    required: [controllerName]
    properties:
      controllerName:
        {<<: *name, pattern: '^[a-z0-9][a-z0-9.-]*/\S+$', description: "`skep.io/gateway` for skep.", x-kubernetes-validations: [{rule: self == oldSelf, message: "may not change: create another class"}]}
      description: {type: string, maxLength: 64}
      parametersRef: *anyRef
  status:
    type: object
    default: {conditions: [*pending]}
    properties:
      conditions: *conditions
      supportedFeatures: {<<: *byName, maxItems: 64, items: {type: object, required: [name], properties: {name: *name}}}

- kind: Gateway
  plural: gateways
  shortNames: [gtw]
  versions: [v1, v1beta1]
  description: An address with listeners, to which routes attach.
  columns:
  - {name: Class, type: string, jsonPath: .spec.gatewayClassName}
  - {name: Address, type: string, jsonPath: '.status.addresses[*].value'}
  - {name: Programmed, type: string, jsonPath: '.status.conditions[?(@.type=="Programmed")].status'}
  - *age
  spec:
    type: object
    required: [gatewayClassName, listeners]
    properties:
      gatewayClassName: {<<: *name, description: The class `skep` is created when it is first named.}
      addresses: {type: array, maxItems: 16, description: The address that it asks of an AddressPool., items: *address}
      infrastructure:
        type: object
        description: Labels and annotations for its Service.
        properties: {labels: {<<: *texts, maxProperties: 8}, annotations: {<<: *texts, maxProperties: 16}, parametersRef: *localRef}
      allowedListeners:
        type: object
        description: For ListenerSets, which skep does not serve.
        properties:
          namespaces: {type: object, default: {from: None}, properties: {from: {type: string, enum: [All, Selector, Same, None], default: None}, selector: *selector}}
      tls:
        type: object
        properties:
          backend: {type: object, description: The certificate that the Gateway shows to backends., properties: {clientCertificateRef: *secretRef}}
          frontend:
            type: object
            description: The check of clients' certificates at HTTPS listeners.
            required: [default]
            properties:
              default: *clientCheck
              perPort:
                type: array
                maxItems: 64
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [port]
                items: {type: object, required: [port, tls], properties: {port: *port, tls: *clientCheck}}
      listeners:
        <<: *byName
        minItems: 1
        maxItems: 64
        x-kubernetes-validations:
        - rule: "self.all(a, self.exists_one(b, a.port == b.port && a.protocol == b.protocol && (has(a.hostname) ? a.hostname : '') == (has(b.hostname) ? b.hostname : '')))"
          message: "two listeners have the same port, protocol and hostname: change or remove one"
        items:
          type: object
          required: [name, port, protocol]
          x-kubernetes-validations:
          - {rule: "!has(self.tls) || !(self.protocol in ['HTTP', 'TCP', 'UDP'])", message: "only HTTPS and TLS listeners have `tls`: remove it"}
          - {rule: "has(self.tls) || self.protocol != 'TLS'", message: "a TLS listener needs `tls.mode`: Passthrough or Terminate"}
          - {rule: "!has(self.tls) || self.protocol != 'HTTPS' || self.tls.mode == 'Terminate'", message: "HTTPS is always terminated: use the protocol TLS to pass connections through"}
          - {rule: "!has(self.tls) || self.tls.mode != 'Terminate' || has(self.tls.certificateRefs) || has(self.tls.options)", message: "name the Secret with the certificate in `tls.certificateRefs`"}
          - {rule: "!has(self.hostname) || !(self.protocol in ['TCP', 'UDP'])", message: "TCP and UDP carry no host name: remove `hostname`"}
          properties:
            name: *section
            port: *port
            protocol: {type: string, maxLength: 255, pattern: '^[A-Za-z0-9][A-Za-z0-9./-]*$', description: "HTTP, HTTPS, TLS, TCP or UDP."}
            hostname: *host
            tls:
              type: object
              properties:
                mode: {type: string, enum: [Terminate, Passthrough], default: Terminate}
                certificateRefs: {type: array, maxItems: 64, items: *secretRef}
                options: {<<: *texts, maxProperties: 16}
            allowedRoutes:
              type: object
              description: The routes that may attach; by default, those of the Gateway's namespace.
              default: {namespaces: {from: Same}}
              properties:
                kinds: *routeKinds
                namespaces: {type: object, default: {from: Same}, properties: {from: {type: string, enum: [All, Selector, Same], default: Same}, selector: *selector}}
  status:
    type: object
    default: {conditions: [*pending, {<<: *pending, type: Programmed}]}
    properties:
      addresses: {type: array, maxItems: 16, items: *address}
      attachedListenerSets: {type: integer, format: int32}
      conditions: *conditions
      listeners:
        <<: *byName
        maxItems: 64
        items:
          type: object
          required: [name, attachedRoutes, conditions]
          properties: {name: *section, attachedRoutes: {type: integer, format: int32}, supportedKinds: *routeKinds, conditions: *conditions}

- kind: HTTPRoute
  plural: httproutes
  versions: [v1, v1beta1]
  description: Sends HTTP requests of a Gateway to Services.
  columns: [*hostsColumn, *acceptedColumn, *age]
  status: *routeStatus
  spec:
    type: object
    properties:
      parentRefs: *parentRefs
      hostnames: *hostnames
      rules:
        type: array
        minItems: 1
        maxItems: 16
        default: [{matches: [{path: {type: PathPrefix, value: /}}]}]
        items:
          type: object
          x-kubernetes-validations:
          - rule: "!has(self.filters) || !has(self.backendRefs) || size(self.backendRefs) == 0 || !self.filters.exists(a, has(a.requestRedirect))"
            message: "a rule that redirects has no backends: remove `backendRefs`"
          - rule: >-
              !has(self.filters) || size(self.matches) == 1 && self.matches[0].path.type == 'PathPrefix'
              || !self.filters.exists(a, has(a.urlRewrite) && has(a.urlRewrite.path) && has(a.urlRewrite.path.replacePrefixMatch)
              || has(a.requestRedirect) && has(a.requestRedirect.path) && has(a.requestRedirect.path.replacePrefixMatch))
            message: replacePrefixMatch needs exactly one match, of the type PathPrefix
          properties:
            name: *section
            filters: *httpFilters
            backendRefs: {type: array, maxItems: 16, items: {<<: *backend, properties: {<<: *service, weight: *weight, filters: *httpFilters}}}
            timeouts: {type: object, description: Limits for the head of the answer; `0s` for none., properties: {request: *duration, backendRequest: *duration}}
            retry:
              type: object
              description: Sends a request again after a failed connection, a backendRequest timeout, or one of these status codes.
              properties:
                codes: {type: array, items: {type: integer, minimum: 400, maximum: 599}}
                attempts: {type: integer, description: The most repetitions; 1 by default.}
                backoff: *duration
            matches:
              type: array
              maxItems: 64
              description: The rule takes a request that fits any of these in all parts.
              default: [{path: {type: PathPrefix, value: /}}]
              items:
                type: object
                properties:
                  method: {type: string, enum: [GET, HEAD, POST, PUT, DELETE, CONNECT, OPTIONS, TRACE, PATCH]}
                  headers: *valueMatches
                  queryParams: *valueMatches
                  path:
                    type: object
                    default: {type: PathPrefix, value: /}
                    properties:
                      type: {type: string, enum: [Exact, PathPrefix, RegularExpression], default: PathPrefix}
                      value: {type: string, maxLength: 1024, default: /}
                    x-kubernetes-validations:
                    - rule: "self.type == 'RegularExpression' || self.value.matches('^/([A-Za-z0-9/._~!$&\\x27()*+,;=:@-]|%[0-9A-Fa-f]{2})*$') && !self.value.matches('//|/[.][.]?(/|$)|%2[Ff]')"
                      message: write a path that begins with a slash, with other signs percent-encoded, and without `//`, `.`, `..` and `%2F`

- kind: GRPCRoute
  plural: grpcroutes
  versions: [v1]
  description: Sends gRPC calls of a Gateway to Services.
  columns: [*hostsColumn, *acceptedColumn, *age]
  status: *routeStatus
  spec:
    type: object
    properties:
      parentRefs: *parentRefs
      hostnames: *hostnames
      rules:
        type: array
        maxItems: 16
        items:
          type: object
          properties:
            name: *section
            filters: *grpcFilters
            backendRefs: {type: array, maxItems: 16, items: {<<: *backend, properties: {<<: *service, weight: *weight, filters: *grpcFilters}}}
            matches:
              type: array
              maxItems: 64
              items:
                type: object
                properties:
                  headers: *valueMatches
                  method:
                    type: object
                    properties: {type: *matchType, service: {type: string, maxLength: 1024}, method: {type: string, maxLength: 1024}}
                    x-kubernetes-validations: [{rule: "has(self.service) || has(self.method)", message: "state `service`, `method` or both"}]

- kind: TLSRoute
  plural: tlsroutes
  versions: [v1, v1alpha3, v1alpha2]
  description: Sends TLS connections of a Gateway to Services, by the name that the client asks for.
  columns: [*acceptedColumn, *age]
  status: *routeStatus
  spec:
    type: object
    required: [hostnames, rules]
    properties: {parentRefs: *parentRefs, hostnames: {<<: *hostnames, minItems: 1, maxItems: 1024}, rules: *streamRules}

- kind: TCPRoute
  plural: tcproutes
  versions: [v1, v1alpha2]
  description: Sends the connections of a listener to Services.
  columns: [*acceptedColumn, *age]
  status: *routeStatus
  spec: &streamSpec {type: object, required: [rules], properties: {parentRefs: *parentRefs, rules: *streamRules}}

- kind: UDPRoute
  plural: udproutes
  versions: [v1, v1alpha2]
  description: Sends the datagrams of a listener to Services.
  columns: [*acceptedColumn, *age]
  status: *routeStatus
  spec: *streamSpec

- kind: ReferenceGrant
  plural: referencegrants
  shortNames: [refgrant]
  versions: [v1beta1, v1]
  description: Lets Gateways and routes of other namespaces name Services, Secrets or ConfigMaps of this one.
  spec:
    type: object
    required: [from, to]
    properties:
      from: {type: array, minItems: 1, maxItems: 16, items: {type: object, required: [group, kind, namespace], properties: {group: *group, kind: *kind, namespace: *namespace}}}
      to: {type: array, minItems: 1, maxItems: 16, items: {<<: *localRef, required: [group, kind]}}

- kind: BackendTLSPolicy
  plural: backendtlspolicies
  shortNames: [btlspolicy]
  versions: [v1]
  description: Has Gateways speak TLS to a Service, and check its certificate.
  spec:
    type: object
    required: [targetRefs, validation]
    properties:
      targetRefs:
        type: array
        minItems: 1
        maxItems: 16
        items: {<<: *localRef, properties: {group: *group, kind: *kind, name: *name, sectionName: {<<: *section, description: Only the port of this name.}}}
      options: {<<: *texts, maxProperties: 16}
      validation:
        type: object
        required: [hostname]
        x-kubernetes-validations:
        - rule: "(has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0) != has(self.wellKnownCACertificates)"
          message: state either caCertificateRefs or wellKnownCACertificates
        properties:
          hostname: {<<: *section, description: "The name to ask for, and without subjectAltNames to expect."}
          caCertificateRefs: {type: array, maxItems: 8, description: ConfigMaps or Secrets with a `ca.crt`., items: *localRef}
          wellKnownCACertificates: {<<: *name, description: "`System` for the authorities of the node."}
          subjectAltNames:
            type: array
            maxItems: 5
            items:
              type: object
              required: [type]
              properties: {type: {type: string, enum: [Hostname, URI]}, hostname: *host, uri: *name}
              x-kubernetes-validations:
              - {rule: "has(self.hostname) == (self.type == 'Hostname') && has(self.uri) == (self.type == 'URI')", message: "state the field that `type` names, and not the other"}
  status:
    type: object
    required: [ancestors]
    properties:
      ancestors:
        type: array
        maxItems: 16
        items: {type: object, required: [ancestorRef, controllerName, conditions], properties: {ancestorRef: *parentRef, controllerName: *name, conditions: *conditions}}
