apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: promotions.shop.example.com
spec:
  group: shop.example.com
  scope: Namespaced
  names: { kind: Promotion, plural: promotions, shortNames: [promo] }
  versions:
  - name: v1
    served: true
    storage: true
    subresources: { status: {} }
    additionalPrinterColumns:
    - { name: Percent, type: integer, jsonPath: .spec.percent }
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [percent]
            properties:
              percent: { type: integer, minimum: 1, maximum: 90 }
              banner: { type: string, default: Sale }
          status:
            type: object
            properties:
              observedGeneration: { type: integer }
              operator: { type: string }
