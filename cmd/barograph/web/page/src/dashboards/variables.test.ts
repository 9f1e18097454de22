// biome-ignore-all lint/suspicious/noTemplateCurlyInString: this is Grafana's syntax for variables.
import { expect, test } from 'vitest'
import { inQuery } from './interpolate'
import { readDashboard } from './read'
import { isUnknown, type Lookup, resolve, searchOptions } from './variables'

const responses: Record<string, unknown> = {
  'api/v1/label/cluster/values up': ['b', 'a'],
  'api/v1/label/instance/values up{cluster="a",x="1"}': ['a10:9100', 'a2:9100', 'other'],
  'api/v1/label/instance/values up{cluster="b",x="1"}': ['b1:9100'],
  'api/v1/label/cluster/values up{instance="b1:9100"}': ['b'],
  'api/v1/label/cluster/values up{instance="gone"}': [],
  'api/v1/query up': { resultType: 'vector', result: [{ metric: { __name__: 'up', id: '7', name: 'db' }, value: [1, '1'] }] },
}
const lookup: Lookup = async (path, params) =>
  responses[`${path} ${params['match[]'] ?? params.query}`] ?? Promise.reject(new Error('failed'))

function run(list: unknown[], url = '', changed?: string) {
  const { variables } = readDashboard({ templating: { list }, __inputs: [{ name: 'VAR_A', type: 'constant', value: 'input' }] })
  return resolve(variables, { period: { from: 0, to: 3600e3 }, scope: new Map(), params: new URLSearchParams(url), changed, lookup })
}

// The first variable depends on the second.
const chain = [
  {
    name: 'host',
    query: { query: 'label_values(up{cluster="$c",x="1"}, instance)' },
    regex: '/(.*):9100/',
    sort: 7,
    multi: true,
    includeAll: true,
  },
  { name: 'c', query: 'label_values(up,cluster)', sort: 1, current: { value: 'gone' } },
]

test.each([
  ['', undefined, '"a" "(a2|a10)"'],
  ['var-host=a10&var-host=a2', undefined, '"a" "(a10|a2)"'],
  ['var-c=b&var-host=$__all', undefined, '"b" "b1"'],
  ['var-c=b&var-host=All', undefined, '"b" "b1"'],
  ['var-c=b&var-host=a2', undefined, '"b" "a2"'],
  ['var-c=b&var-host=a2', 'c', '"b" "b1"'],
  ['var-c=a&var-host=a2', 'c', '"a" "a2"'],
])('chained variables with %s', async (url, changed, want) => {
  expect(inQuery('"$c" "$host"', (await run(chain, url, changed)).scope)).toBe(want)
})

test('kinds of variables', async () => {
  const { scope, choices } = await run(
    [
      { name: 'a', type: 'constant', query: '${VAR_A}' },
      { name: 'b', type: 'custom', query: 'x, Both : y\\,z', current: { value: 'y,z' } },
      { name: 'c', type: 'interval', query: '1m,5m', auto: true, auto_count: 30, current: { value: '$__auto_interval_c' } },
      { name: 'd', type: 'textbox', query: 'default' },
      { name: 'e', type: 'datasource', query: 'prometheus' },
      { name: 'f', query: 'query_result(up)', regex: '/id="(?<value>\\d+)", name="(?<text>\\w+)"/' },
    ],
    'var-a=ignored&var-d=',
  )
  expect(inQuery('$a $b ${b:text} $c <$d> $e $f ${f:text}', scope)).toBe('input y,z Both 2m <> Barograph 7 db')
  expect(choices.filter((c) => c.variable.hidden).map((c) => c.variable.name)).toEqual(['a', 'e'])
})

test('failures and cycles', async () => {
  const list = [
    { name: 'a', query: 'label_values($b, x)' },
    { name: 'b', query: 'label_values($a$b, x)' },
    { name: 'c', type: 'adhoc' },
  ]
  const { choices } = await run(list, 'var-a=kept')
  expect(choices.map((c) => c.error)).toEqual([undefined, 'failed', 'variables of the type adhoc are not supported'])
  expect(choices[0]?.values).toEqual(['kept'])
  expect(choices.map(isUnknown)).toEqual([false, true, false])
})

test.each([
  ['var-host=b1:9100', 'b', undefined],
  ['var-host=b1:9100&var-c=a', 'a', '“b1:9100” was not found for the selected c'],
  ['var-host=gone', 'a', '“gone” was not found for the selected c'],
])('the link %s selects the cluster %s', async (url, cluster, error) => {
  const { choices } = await run([{ ...chain[0], regex: '' }, chain[1]], url)
  expect(choices[1]?.values).toEqual([cluster])
  expect(choices[0]?.error).toBe(error)
})

test('a search puts the best match first', () => {
  const options = ['db-web-1', 'other', 'web-10', 'web-1:9100', 'WEB-1', 'web-1'].map((text) => ({ text, value: text }))
  expect(searchOptions(options, 'web-1').map((o) => o.text)).toEqual(['web-1', 'WEB-1', 'web-1:9100', 'web-10', 'db-web-1'])
})
