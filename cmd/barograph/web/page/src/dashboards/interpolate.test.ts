// biome-ignore-all lint/suspicious/noTemplateCurlyInString: this is Grafana's syntax for variables.
import { expect, test } from 'vitest'
import { constant, inQuery, inText, inURL, type Value } from './interpolate'

const several = (...values: string[]): Value => ({ regex: true, selected: values.map((value) => ({ text: value, value })) })
const scope = new Map(
  Object.entries({
    one: several('a.b'),
    two: several('a.b', 'c|d'),
    any: { ...several('x'), all: '.*' },
    each: { ...several('x', 'y'), all: '' },
    odd: constant('"} or up{a=\'`\n\\'),
    nested: constant('$one'),
    window: constant('5m'),
  }),
)

test.each([
  ['m{a=~"$one"}', String.raw`m{a=~"a\\.b"}`],
  ['m{a="$one"}', 'm{a="a.b"}'],
  ['m{a=~"${two}:9100"}', String.raw`m{a=~"(a\\.b|c\\|d):9100"}`],
  ['m{a=~`\\d$one`}', String.raw`m{a=~"\\da\\.b"}`],
  ['m{a=~"[[any]]",b=~"$each"}', 'm{a=~".*",b=~"(x|y)"}'],
  ['m{a=~"${two:pipe}"}', 'm{a=~"a.b|c|d"}'],
  ['sum by ($each) (rate(m[$window]))', 'sum by (x,y) (rate(m[5m]))'],
  ['label_replace(m, "a", "$1 $nested", "b", `(.*)`)', 'label_replace(m, "a", "$1 $one", "b", `(.*)`)'],
  ["# it's\nm{a='$window'}", "# it's\nm{a='5m'}"],
])('query %s', (template, want) => expect(inQuery(template, scope)).toBe(want))

test.each(['"$odd"', '`$odd`', '"${odd:raw}"', '"${odd:csv}"'])('a value cannot end the string %s', (template) => {
  expect(JSON.parse(inQuery(template, scope))).toBe('"} or up{a=\'`\n\\')
})

test('single quotes', () => expect(inQuery("'$odd'", scope)).toBe("'\"} or up{a=\\'`\\n\\\\'"))

test('titles and links', () => {
  expect(inText('$two of $any $unknown', scope)).toBe('a.b + c|d of All $unknown')
  expect(inURL('x?a=$nested&${each:queryparam}&${two:queryparam}', scope)).toBe('x?a=%24one&var-each=%24__all&var-two=a.b&var-two=c%7Cd')
})
