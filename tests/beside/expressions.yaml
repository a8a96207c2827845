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
