// biome-ignore-all lint/suspicious/noTemplateCurlyInString: this is Grafana's notation.
import { expect, test } from 'vitest'
import { constant, inQuery } from './interpolate'
import { readDashboard } from './read'
import { override, panelOf } from './testing'

const field = (defaults: object) => ({ fieldConfig: { defaults } })

test.each([
  [
    {
      pluginVersion: '11',
      options: { legend: { width: 3 }, future: { off: false, none: [] } },
      ...field({ unit: 'req/s', custom: { pointSize: 9 } }),
    },
    '',
  ],
  [{ future: 0, options: { legend: { limit: 3 }, future: { a: 1 } } }, 'Ignored options: future = 0, legend.limit = 3, future.'],
  [
    field({ custom: { scaleDistribution: { type: 'symlog' }, insertNulls: 60000 } }),
    'Ignored options: custom.scaleDistribution.type = symlog, custom.insertNulls = 60000.',
  ],
  [
    { fieldConfig: { overrides: [override('byName', 'a', { 'custom.transform': 'constant', 'custom.lineStyle.fill': 'dot' })] } },
    'Ignored options: custom.transform = constant.',
  ],
  [
    { fieldConfig: { overrides: [override('byFuture', '', {}), override('byRegexp', '/(/', {})] } },
    'Ignored overrides: byFuture, byRegexp /(/.',
  ],
  [
    { type: 'stat', options: { showPercentChange: true, reduceOptions: { calcs: ['step'] } } },
    'Ignored options: showPercentChange. Ignored calculations: step.',
  ],
  [{ type: 'table', options: { footer: { show: true, reducer: ['sum'] } } }, 'Ignored options: footer.show.'],
  [field({ unit: 'pressurebar' }), 'Units shown as a plain suffix: pressurebar.'],
  [
    { targets: [{ expr: '${a:lucene} ${__to:date:seconds} ${__to:date:MMM} $__org' }] },
    'Ignored variable formats: a:lucene, __to:date:MMM. Unknown variables: __org.',
  ],
  [
    { targets: [{ expr: 'a', instant: true, adhocFilters: [{ key: 'job', operator: '=', value: 'node' }] }] },
    'Ignored options: targets.adhocFilters. The instant query A is drawn over the whole range.',
  ],
  // Zabbix, CloudWatch and InfluxDB have left these options behind.
  [
    { targets: [{ expr: 'a', mode: 0, host: { filter: 'web' }, namespace: 'AWS/EC2', policy: 'default', format: 'short', scopes: [] }] },
    '',
  ],
  [{ fieldConfig: { overrides: [override('byName', 'a', { color: '#56A64B' })] } }, ''],
  [{ targets: [{ hide: true }, { expr: 'a', datasource: { type: 'loki' } }] }, 'Ignored query B, which needs the data source loki.'],
  [{ transformations: [{ id: 'transpose' }, { id: 'limit', disabled: true }, { id: 'merge' }] }, 'Ignored transformations: transpose.'],
  [{ transformations: [{ id: 'calculateField', options: { mode: 'unary' } }] }, 'Ignored options: calculateField.mode = unary.'],
  [
    { type: 'graph', xaxis: { mode: 'series' }, seriesOverrides: [{ alias: 'a', transform: 'constant' }] },
    'Ignored options: xaxis.mode = series, seriesOverrides.transform = constant.',
  ],
  [{ type: 'table-old', transform: 'json' }, 'Ignored options: transform = json.'],
  [{ type: 'text', options: { content: 'a<br>b `<i>`' } }, ''],
  [{ type: 'text', content: '<b>a</b>' }, 'HTML is shown as text.'],
])('the note of %j', (panel, want) => {
  expect(panelOf({ type: 'timeseries', ...panel }).ignored.join(' ')).toBe(want)
})

test('a note stays short, whatever the file contains', () => {
  const deep = JSON.parse(`${'{"a":'.repeat(2000)}1${'}'.repeat(2000)}`)
  const options = Object.fromEntries(Array.from({ length: 10_000 }, (_, i) => [`${'x'.repeat(200)}${i}`, deep]))
  const [note = ''] = panelOf({ type: 'stat', options }).ignored
  expect([note.length < 1000, note.endsWith('and 9990 more.')]).toEqual([true, true])
})

test('what a dashboard as a whole ignores', () => {
  const annotations = { list: [{ builtIn: 1, enable: true }, { name: 'Deploys', enable: true }, { name: 'Off' }] }
  expect(readDashboard({ annotations, timezone: 'utc', templating: { list: [{ query: '${a:sqlstring}' }] } }).ignored).toEqual([
    'Ignored annotations: Deploys.',
    'Ignored settings: timezone = utc.',
    'Ignored variable formats: a:sqlstring.',
  ])
})

test('dates', () => {
  const scope = new Map([['__to', constant(Date.parse('2026-07-15T12:00:00Z'))]])
  expect(inQuery('x @ ${__to:date:seconds} "${__to:date} ${__to:date:YYYY-MM}"', scope)).toBe(
    'x @ 1784116800 "2026-07-15T12:00:00.000Z 2026-07"',
  )
})
