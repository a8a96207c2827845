# Each expression is a rule of a definition, as it stands and negated: so true, false and a failure all differ.
schema:
  count: {type: integer}
  share: {type: number}
  text: &text {type: string, maxLength: 30}
  unset: *text
  namespace: *text
  x-y: *text
  port: {x-kubernetes-int-or-string: true}
  at: {type: string, format: date-time}
  every: {type: string, format: duration}
  list: {type: array, maxItems: 5, items: {type: integer}}
  words: {type: array, maxItems: 5, items: *text}
  set: {type: array, maxItems: 5, items: {type: integer}, x-kubernetes-list-type: set}
  map: {type: object, maxProperties: 5, additionalProperties: *text}
  parts: {type: array, maxItems: 5, items: {type: object, properties: {name: *text}}}
value: {count: 3, share: 2, text: Héllo wörld, namespace: a, x-y: b, port: 80, at: '2026-01-31T12:00:00Z', every: 1h30m, list: [3, 1, 2], set: [1, 2], words: [a, b],
  map: {a: x, b: z}, parts: [{name: a}, {}]}
expressions:
  - self.count * 2 - 7 / 2 + 7 % 4 == 6 && -self.count < 0
  - self.count / 0 == 1
  - self.count * 9223372036854775807 > 0
  - self.share / 4.0 == 0.5 && self.count < 3.5 && 2u + 1u == 3u
  - self.unset == 'a' || true
  - self.unset == 'a' && true
  - has(self.text) && !has(self.unset)
  - self.?unset.orValue('b') == self.x__dash__y && self.?text.hasValue() && self.__namespace__ == 'a'
  - self.map[?'c'].or(self.map[?'a']).optMap(v, v.size()).value() == 1
  - type(self.port) == int && type(self.text) == string
  - "self.count > 2 ? self.text.size() == 11 : false"
  - self.text.substring(1, 4) == 'éll' && self.text.charAt(7) == 'ö' && self.text.indexOf('r') == 8 && self.text.lastIndexOf('l') == 9
  - self.text.substring(12) == ''
  - self.text.split(' ').size() == 2
  - self.words.join('-') == 'a-b'
  - self.text.replace('l', 'L', 2) == 'HéLLo wörld' && ' A '.trim().lowerAscii() == 'a'
  - self.text.matches('^H.llo') && 'a1b22'.findAll('[0-9]+') == ['1', '22'] && 'ab'.find('c') == ''
  - self.text.startsWith('H') && self.text.endsWith('d') && self.text.contains('x')
  - "'%s of %d, %.2f'.format(['a', self.count, 0.5]) == 'a of 3, 0.50'"
  - int('12') + int(2.9) == 14 && string(self.count) == '3' && double('0.5') == 0.5 && string(b'a') == 'a'
  - int(self.text) == 0
  - self.list.map(n, n * 2).filter(n, n > 2) == [6, 4] && self.list.exists_one(n, n == 1) && self.list + [4] == [3, 1, 2, 4]
  - self.list[3] == 0
  - self.list.sum() == 6 && self.list.max() == 3 && self.list.min() == 1 && !self.list.isSorted() && self.list.indexOf(2) == 2
  - self.list.filter(n, false).sum() == 0 && self.list.filter(n, false).isSorted() && [1, 2, 1].lastIndexOf(1) == 2 && self.words.indexOf('c') == -1
  - self.list.filter(n, false).min() == 0
  - "[self.every, self.every].sum() == duration('3h') && [0.5, self.share].sum() == 2.5 && self.words.max() == 'b' && [false, true].isSorted()"
  - "[9223372036854775807, self.count].sum() > 0"
  - self.list == [1, 2, 3]
  - self.set == [2, 1]
  - sets.contains(self.list, self.set) && sets.intersects(self.list, [2, 9]) && !sets.equivalent(self.list, self.set)
  - self.parts.exists(part, part.name == 'a')
  - self.parts.all(part, part.name == 'a')
  - self.parts.all(part, part.name == 'b')
  - self.parts[0] != self.parts[1] && self.parts[0] == self.parts[0]
  - "'a' in self.map && self.map.all(key, key < 'c') && self.map == {'b': 'z', 'a': 'x'} && 2 in self.list"
  - self.map.all(key, value, key < value) && self.list.transformList(index, n, index + n) == [3, 2, 4]
  - self.at + self.every == timestamp('2026-01-31T13:30:00Z') && self.every > duration('89m') && self.every.getMinutes() == 90
  - self.at.getMonth() == 0 && self.at.getDate() == 31 && self.at.getDayOfWeek() == 6
  - quantity('1Gi').isGreaterThan(quantity('1G')) && quantity('500m').add(quantity('1.5')).asApproximateFloat() == 2.0 && !isQuantity('a')
  - isIP('::1') && ip('10.0.0.1').family() == 4 && cidr('10.0.0.0/8').containsIP('10.1.2.3') && !isCIDR('10.0.0.1')
  - isURL('https://example.com:8443/a') && url('https://example.com:8443/a').getPort() == '8443' && !isURL('example.com')
  - format.dns1123Label().validate('A').hasValue() && !format.qualifiedName().validate('example.com/a').hasValue()
  - self.list.first().value() == 3 && self.list.last() == optional.of(2) && !self.list.filter(n, n > 5).first().hasValue()
  - optional.unwrap([self.?unset, self.?text]).size() == 1 && [self.?unset].unwrapOpt() == [] && [?self.?unset] == []
  - self.?text.orValue(self.unset) == self.text && !optional.ofNonZeroValue(0.0).hasValue() && self.?map.a.hasValue()
  - "self.map.transformMapEntry(key, value, {value: key}) == {'x': 'a', 'z': 'b'} && self.map.transformMap(key, value, key == 'a', 1) == {'a': 1}"
  - "self.list.transformMapEntry(index, n, {'same': n}).size() == 1"
  - self.parts.exists(index, part, part.name == 'a') && self.list.existsOne(index, n, index == 0)
  - self.parts.all(index, part, part.name == 'a')
  - self.text.lastIndexOf('l', 8) == 3 && self.text.lastIndexOf('ll', 2) == 2 && matches(self.text, 'ö') && bool('t')
  - "'%b %o %x %X %x'.format([5, 8, -255, 255u, 'é']) == '101 10 -ff FF c3a9'"
  - |-
    '%s %s'.format([self.words, self.map]) == '["a", "b"] {"a":"x", "b":"z"}'
  - self.at.getHours('-03:30') == 8 && self.at.getHours('02:00') == 14 && timestamp(86400).getDate() == 2
  - type(self.at) == google.protobuf.Timestamp && type(self.every) == google.protobuf.Duration && type(self.?at) == optional_type
  - sign(quantity('-1')) == -1 && quantity('1k').sub(1).asInteger() == 999 && quantity('1').compareTo(quantity('1000m')) == 0
  - isSemver('1.2.3-rc.1+b') && !isSemver('v1.2') && isSemver('v1.02', true) && !isSemver('1.2-rc', true)
  - semver('1.10.0').isGreaterThan(semver('1.9.0')) && semver('1.0.0-2').isLessThan(semver('1.0.0-10')) && semver('1.0.0+a') == semver('1.0.0')
  - semver('v3.04', true).major() == 3 && semver('v3.04', true).minor() == 4 && semver('3.4.5').patch() == 5
  - semver(self.text).major() == 0
  - ip('fe80::1').isLinkLocalUnicast() && ip('224.0.0.9').isLinkLocalMulticast() && ip('ff02::2').isLinkLocalMulticast()
  - ip('10.0.0.1').isGlobalUnicast() && !ip('255.255.255.255').isGlobalUnicast() && !isIP('::ffff:10.0.0.1') && !isIP('010.0.0.1')
  - cidr('10.1.2.3/8').masked() == cidr('10.0.0.0/8') && !(cidr('10.1.2.3/8') == cidr('10.0.0.0/8')) && cidr('10.1.2.3/8').ip() == ip('10.1.2.3')
  - cidr('10.1.2.3/8').containsCIDR('10.2.0.1/16') && !isCIDR('10.0.0.0/08') && string(cidr('fd00::1/64')) == 'fd00::1/64'
  - "url('https://example.com/?a=1&a=%20&b').getQuery() == {'a': ['1', ' '], 'b': ['']}"
  - url('https://example.com').getEscapedPath() == '' && url('/a b#c').getEscapedPath() == '/a%20b' && url('ssh://u@[::1]:22').getHostname() == '::1'
  - isURL('file:///etc') && isURL('urn:a') && !isURL('https://a:b') && !isURL('https://a b') && !isURL('/%zz') && !isURL('')
  - format.named('uuid').value().validate('a').hasValue() && !format.named('named').hasValue() && format.dns1035Label().validate('1a').hasValue()
  - "!format.dns1123LabelPrefix().validate('ab-').hasValue() && format.byte().validate('*').hasValue() && format.uri().validate('a').hasValue()"
  - format.date().validate('2026-02-30').hasValue() && !format.datetime().validate('2026-01-31T12:00:00Z').hasValue()

# Kubernetes 1.34 evaluates these functions, and accepts them in new expressions only from 1.35 on.
stored expressions:
  - lists.range(3) == [0, 1, 2] && lists.range(0) == []
  - lists.range(-1) == []
  - self.list.reverse() == [2, 1, 3] && self.list.filter(n, false).reverse() == []
  - self.set.reverse() == [1, 2]
  - self.list.slice(1, 3) == [1, 2] && self.list.slice(3, 3) == []
  - self.list.slice(2, 1) == []
  - self.list.slice(-1, 1) == []
  - self.list.slice(0, 4) == []
  - (self.list + self.set).distinct() == [3, 1, 2] && (self.parts + self.parts).distinct().size() == 2
  - "[dyn(1), dyn(1.0), dyn(1u), dyn('1')].distinct().size() == 2"
  - "[self.list, self.set].flatten() == [3, 1, 2, 1, 2] && [[self.list]].flatten() == [self.list]"
  - "[[self.list]].flatten(2) == self.list && [self.list].flatten(9) == self.list && [self.list].flatten(0) == [self.list]"
  - "[dyn(1), dyn([2]), dyn([])].flatten() == [1, 2]"
  - "[self.list].flatten(-1) == []"
  - self.list.sort() == [1, 2, 3] && ['é', 'b', 'B'].sort() == ['B', 'b', 'é'] && self.list.filter(n, false).sort() == []
  - "[true, false].sort()[1] && [b'b', b'a'].sort()[0] == b'a' && [2u, 1u].sort()[0] == 1u && [self.share, -0.5].sort()[0] == -0.5"
  - "[self.every, duration('1s')].sort()[1] == self.every && [self.at, timestamp(0)].sort()[1] == self.at"
  - "[dyn(2), dyn(1.0)].sort().size() == 2"
  - "[dyn(self.list)].sort().size() == 1"
  - self.list.sortBy(n, -n) == [3, 2, 1] && self.list.sortBy(n, n % 2) == [2, 3, 1]
  - self.parts.sortBy(part, part.?name.orValue(''))[1].name == 'a'
  - self.parts.sortBy(part, part.name).size() == 2

# The checks when an expression is written: each has words of its refusal, or none if it is accepted.
unbounded:
  long: {type: string}
  many: {type: array, items: {type: string}}
  labels: {type: object, additionalProperties: {type: string}}
  open: {type: object, x-kubernetes-preserve-unknown-fields: true}
  embedded: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
checked rules:
  self.count = 1: Syntax error
  self.cuont > 0: undefined field 'cuont'
  has(self.open.inner): undefined field 'inner'
  self.?cuont.hasValue(): undefined field 'cuont'
  self.parts.filter(part, true).all(part, part.nmae == ''): undefined field 'nmae'
  self.embedded.kind == 'Pod' && self.embedded.metadata.name != '': ''
  has(self.embedded.metadata.labels): undefined field 'labels'
  self.count > '1': found no matching overload for '_>_' applied to '(int, string)'
  self.count == 1.0: applied to '(int, double)'
  self.text != null: applied to '(string, null)'
  self.parts[0] != null && self.at != null && self.namespace == 'a': ''
  self.port == 1 || self.port == 'a' || dyn(self.count) == 1.0: ''
  self.count.startsWith('a'): applied to 'int.(string)'
  startsWith(self.text, 'a'): applied to '(string, string)'
  1 in self.words: applied to '(int, list(string))'
  self.text.all(letter, true): cannot be range of a comprehension
  self.text.length() > 0: undeclared reference to 'length'
  self.text.first == 'a': does not support field selection
  self.count: must evaluate to
  self.every > duration('1d'): invalid duration argument
  self.text.matches('(?!a)'): invalid matches argument
  self.?words.orValue([]).size() == [].size() + {}.size(): ''
  self.many.all(one, one != ''): ''
  self.many.all(one, one.matches('^a')): exceeds budget
  self.many.all(one, self.many.exists_one(other, one == other)): exceeds budget
  self.long.contains(self.long): exceeds budget
  self.labels.all(key, key.matches('^[a-z]+$')): ''
  self.labels.all(key, self.labels[key].matches('^[a-z]+$')): exceeds budget
checked schemas:
  # 1290 items are the most for which this rule is accepted.
  the highest cost: [&pairs {type: array, maxItems: 1290, items: {type: integer},
    x-kubernetes-validations: [{rule: 'self.all(a, self.all(b, a <= b))'}]}, '']
  one item more: [{<<: *pairs, maxItems: 1291}, exceeds budget by factor of 1.000]
  the cost of each item: [{type: array, items: {<<: *pairs, maxItems: 5}}, exceeds budget]
  a few items: [{type: array, maxItems: 9, items: {<<: *pairs, maxItems: 5}}, '']
  the cost of all rules: [{type: object, properties: {a: &four {type: object, properties: {a: *pairs, b: *pairs, c: *pairs, d: *pairs}},
    b: *four, c: *four}}, exceeds budget]
  an item without a key: [{type: array, items: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}, uncorrelatable]
  an optional old value: [{type: integer, x-kubernetes-validations: [{rule: self >= oldSelf.orValue(0), optionalOldSelf: true}]}, '']
  an unwrapped old value: [{type: integer, x-kubernetes-validations: [{rule: self >= oldSelf, optionalOldSelf: true}]}, no matching overload]
  a number as a message: [{type: integer, x-kubernetes-validations: [{rule: 'true', messageExpression: self}]}, must evaluate to]
policy:
  matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]}
  variables: [{name: count, expression: size(object.spec.containers)}]
checked validations:
  object.anything > 1 && oldObject == null && namespaceObject.metadata.labels.a == request.namespace: ''
  request.userInfo.name == 'a': undefined field 'name'
  request.userInfo.groups == 'a': no matching overload
  params.data.a == 'a': undeclared reference to 'params'
  variables.cuont > 1: undefined field 'cuont'
  variables.count == '1': no matching overload
  variables.count: must evaluate to bool
  authorizer.requestResource.labelSelector('a=b').fieldSelector('a=b').check('list').allowed(): ''
  authorizer.resource('pods').check('get').allowed(): no matching overload
  Object{} != null: undeclared reference to 'Object'

# Mutating policies, each with `policy` and its own `spec`, and the pods that they make of this one.
pod: {containers: [{name: a, image: 'a:1', env: [{name: A, value: a}]}]}
parameters:
  - {metadata: {name: first, labels: {mutation: parameter}}, data: {key: a}}
  - {metadata: {name: second, labels: {mutation: parameter}}, data: {key: b}}
mutations:
  merge:
    mutations:
      - "Object{spec: Object.spec{containers: [Object.spec.containers{name: 'b', image: 'b:1'}], ?hostname: object.metadata.?name}}"
      - >-
        Object{spec: Object.spec{containers: object.spec.containers.map(one, Object.spec.containers{name: one.name,
        env: [Object.spec.containers.env{name: 'B', value: one.imagePullPolicy + string(variables.count)}]})}}
  patch:
    mutations:
      - >-
        [JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('example.com/in'), value: namespaceObject.metadata.name},
        JSONPatch{op: 'copy', from: '/metadata/labels', path: '/metadata/annotations'}, JSONPatch{op: 'remove', path: '/spec/containers/0/env'},
        JSONPatch{op: 'add', path: '/spec/tolerations/-', value: Object.spec.tolerations{key: 'a', operator: 'Exists'}}]
  invalid-between:
    mutations:
      - "[JSONPatch{op: 'add', path: '/spec/containers/0/volumeMounts/-', value: {'name': 'a', 'mountPath': '/a'}}]"
      - "Object{spec: Object.spec{volumes: [Object.spec.volumes{name: 'a', emptyDir: Object.spec.volumes.emptyDir{}}]}}"
  failed-test:
    mutations: ["[JSONPatch{op: 'remove', path: '/spec/containers/0/env'}, JSONPatch{op: 'test', path: '/spec/hostname', value: 'a'}]"]
  unmet:
    mutations: [&label "Object{metadata: Object.metadata{labels: {'late': 'a'}}}"]
    spec: {matchConditions: [{name: a, expression: "request.name == 'other'"}]}
  again.1:
    mutations: [&copy "Object{metadata: Object.metadata{annotations: object.metadata.labels}}"]
    spec: {reinvocationPolicy: IfNeeded}
  again.2: {mutations: [*label]}
  parameters:
    mutations: ["Object{metadata: Object.metadata{labels: {params.data.key: params.metadata.name}}}"]
    spec: &with-maps {paramKind: {apiVersion: v1, kind: ConfigMap}}
    paramRef: {selector: {matchLabels: {mutation: parameter}}, parameterNotFoundAction: Deny}
  optional-parameters: {mutations: [*label], spec: *with-maps, paramRef: {name: absent, parameterNotFoundAction: Allow}}
  missing-parameters: {mutations: [*label], spec: *with-maps, paramRef: {name: absent, parameterNotFoundAction: Deny}}
  ignored:
    mutations: [&unknown "Object{spec: Object.spec{absent: 1}}", &missing "[JSONPatch{op: 'remove', path: '/absent'}]", *label]
    spec: {failurePolicy: Ignore}
  invalid-result: {mutations: ["Object{spec: Object.spec{hostname: '-'}}"]}
  no-list: {mutations: ["JSONPatch{op: 'remove', path: '/spec'}"]}
  no-such-member: {mutations: ["[JSONPatch{op: 'remove', paht: '/spec'}]"]}
  no-mutations: {mutations: []}
  no-reinvocation-policy: {mutations: [*copy], spec: {reinvocationPolicy: null}}
  deletions: {mutations: [*label], spec: {matchConstraints: {resourceRules: [{operations: [DELETE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]}}}
  fails-atomic: {mutations: ["Object{spec: Object.spec{tolerations: [Object.spec.tolerations{operator: 'Exists'}]}}"]}
  fails-unknown: {mutations: [*unknown]}
  fails-missing: {mutations: [*missing]}
