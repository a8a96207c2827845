# The generator of passwords of External Secrets Operator.
group: generators.external-secrets.io
categories: [external-secrets, external-secrets-generators]

kinds:
- kind: Password
  plural: passwords
  scope: Namespaced
  versions: [v1alpha1]
  description: The rules for random passwords. An ExternalSecret that names it gets a new one in each refreshInterval.
  optionalSpec: true
  spec:
    type: object
    properties:
      length: {type: integer, default: 24}
      digits: {type: integer, description: The number of digits. A quarter of the length by default.}
      symbols: {type: integer, description: The number of symbols. A quarter of the length by default.}
      symbolCharacters: {type: string}
      noUpper: {type: boolean, default: false}
      allowRepeat: {type: boolean, default: false}
      secretKeys: {type: array, items: {type: string}, description: The keys that get a password each. By default the key is password.}
      encoding: {type: string, default: raw, enum: [raw, base64, base64url, base32, hex]}
