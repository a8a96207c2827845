apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets, shortNames: [wd], categories: [parts]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}
      selectableFields: [{jsonPath: .spec.color}]
      additionalPrinterColumns:
        - {name: Size, type: integer, jsonPath: .spec.size}
        - {name: Color, type: string, jsonPath: .spec.color}
        - {name: Web, type: integer, jsonPath: '.spec.ports[?(@.name=="web")].port', priority: 1}
      schema:
        openAPIV3Schema:
          type: object
          description: A part with a size.
          properties:
            spec:
              type: object
              required: [size]
              properties:
                size: {type: integer, minimum: 1, maximum: 10, description: The number of copies.}
                color: {type: string, enum: [red, blue], default: blue}
                serial: {type: integer, maximum: 9007199254740993}
                ratio: {type: number, multipleOf: 0.1}
                code: {type: string, pattern: '^[a-z]+$', maxLength: 4}
                since: {type: string, format: date-time}
                note: {type: string, nullable: true}
                extra: {type: object, x-kubernetes-preserve-unknown-fields: true}
                tags: {type: array, items: {type: string}, x-kubernetes-list-type: set}
                limits:
                  type: object
                  additionalProperties: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
                source:
                  type: object
                  properties: {url: {type: string}, path: {type: string}}
                  oneOf: [{required: [url]}, {required: [path]}]
                template: {type: object, x-kubernetes-embedded-resource: true}
                ports:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties: {name: {type: string}, port: {type: integer, default: 80}}
            status:
              type: object
              properties: {size: {type: integer}}
    - name: v1beta1
      served: true
      storage: false
      deprecated: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties: {size: {type: integer}, shape: {type: string}}
