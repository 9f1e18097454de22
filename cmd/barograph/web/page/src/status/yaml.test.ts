import { expect, test } from 'vitest'
import { coloured } from './yaml'

/** shown writes a line with its colours: keys in <>, numbers in (), text in {}. */
const shown = (yaml: string) =>
  coloured(yaml).map((line) => line.map(({ text, kind }) => (kind === 'key' ? `<${text}>` : kind === 'number' ? `(${text})` : kind === 'text' ? `{${text}}` : text)).join(''))

test('keys, numbers and texts have colours', () => {
  expect(shown('global:\n  scrape_interval: 1m30s\n  external_labels:\n    site: eu west')).toEqual(['<global>:', '  <scrape_interval>: (1m30s)', '  <external_labels>:', '    <site>: {eu west}'])
  expect(shown('- job_name: "a: b"\n  honor_labels: true\n  size: 64MiB\n  - - x: 1e3')).toEqual(['- <job_name>: {"a: b"}', '  <honor_labels>: (true)', '  <size>: (64MiB)', '  - - <x>: (1e3)'])
  expect(shown('- localhost:9090\n- 10.0.0.1:80\n- 5xx\nurl: http://a:1/b\n"a: b": 1\ndisk:used: 2')).toEqual([
    '- {localhost:9090}',
    '- {10.0.0.1:80}',
    '- {5xx}',
    '<url>: {http://a:1/b}',
    '<"a: b">: (1)',
    '<disk:used>: (2)',
  ])
  expect(shown('source_labels: [__name__, "a,b", 5]\nempty: []\nregex: (.+);[ab]')).toEqual(['<source_labels>: [{__name__}, {"a,b"}, (5)]', '<empty>: []', '<regex>: {(.+);[ab]}'])
})

test('a text over several lines has no keys', () => {
  expect(shown('a:\n  b: |-\n    c: 1\n\n    d\n  e: 1')).toEqual(['<a>:', '  <b>: |-', '{    c: 1}', '{}', '{    d}', '  <e>: (1)'])
  expect(shown('- b: >\n    c: 1\n  e: 1')).toEqual(['- <b>: >', '{    c: 1}', '  <e>: (1)'])
  expect(shown('a: "b\\"\n  c: 1"\nd: \'it\'\'s\n  e: 2\'\nf: 1')).toEqual(['<a>: {"b\\"}', '{  c: 1"}', "<d>: {'it''s}", "{  e: 2'}", '<f>: (1)'])
})

test('nothing of a text is lost, whatever it is', () => {
  const odd = ['', '-', '- ', ':', ': :', 'a:b', ' a : 1 ', "'", '"', '[', '[a, "b', '{a: {b: [c]}}', '# a: 1', '&x *y !z', '|', '<script>alert(1)</script>: <b>', 'a: \t1', 'ü: \u2028 x', '- - -', 'a: "\\', '``']
  for (const a of odd) for (const b of odd) expect(coloured(a + '\n' + b).map((line) => line.map((p) => p.text).join('')).join('\n')).toBe(a + '\n' + b)
  const long = 'a'.repeat(100_000)
  for (const text of [long, '"' + long, "[" + long, long + ' ' + long + ':x', ' '.repeat(100_000)]) expect(coloured(text).flat().map((p) => p.text).join('')).toBe(text)
})
