import { expect, test } from 'vitest'
import { chosen, initialChoice, isolate } from '../chart/choice'
import { layOut, styled } from '../chart/layout'
import { stepsOf } from '../chart/lines'
import type { Instant } from '../query/answer'
import { seriesColour } from './colours'
import { display } from './display'
import { withData } from './fields'
import { heatOf, timelineOf } from './heat'
import { constant, inText, verbatim } from './interpolate'
import type { Json } from './json'
import { legendOf, linesOf, thresholdLines } from './lines'
import { reducedOf } from './reduced'
import { charted, seriesOf, visible } from './series'
import { drawn, instant, override, panelOf, range, tableOf } from './testing'
import { isOutside, safeURL, urlOf } from './urls'

function graph(json: Json, ...responses: Instant[]) {
  const { frames, plan, warnings } = drawn({ type: 'timeseries', ...json }, ...responses)
  const series = charted(seriesOf(frames))
  const [lines, thresholds, times] = [linesOf(series, plan), thresholdLines(visible(series)), stepsOf(plan.start, plan.end, plan.step)]
  const sheet = layOut({ times, step: plan.step, lines: styled(lines, {}, times, plan.step), defaults: {}, thresholds, shades: [] })
  return { series, lines, thresholds, sheet, warnings }
}

function figures(json: Json, ...responses: Instant[]) {
  const { frames, panel, scope } = drawn({ type: 'stat', ...json }, ...responses)
  return reducedOf(frames, panel, scope)
}

const texts = (json: Json, ...responses: Instant[]) => figures(json, ...responses).map((f) => f.text)
const named = (...names: string[]) => names.map((name) => range([{ name }, 1]))
const asTable = [{ expr: 'm', format: 'table', instant: true }]

test('overrides apply in order', () => {
  const overrides = [
    override('byRegexp', '/OUT/i', { 'custom.transform': 'negative-Y' }),
    override('byRegexp', 'out', { unit: 'matches only the whole name' }),
    override('byRegexp', '/(/', { unit: 'invalid' }),
    override('byName', 'a out', { displayName: 'Sent' }),
    override('byName', 'Sent', { decimals: 2 }),
    override('byNames', { mode: 'exclude', names: ['a out'] }, { unit: 'bytes' }),
  ]
  const [sent, other] = graph(
    { fieldConfig: { defaults: { unit: 's', custom: { fillOpacity: 5 } }, overrides } },
    ...named('a out', 'a in'),
  ).series
  expect(sent).toMatchObject({ name: 'Sent', config: { unit: 's', decimals: 2, custom: { fillOpacity: 5, transform: 'negative-Y' } } })
  expect(other?.config).toEqual({ unit: 'bytes', custom: { fillOpacity: 5 } })
})

test('stacks, signs and thresholds of a chart', () => {
  const overrides = [
    override('byName', 'total', { 'custom.stacking': { mode: 'normal', group: false } }),
    override('byName', 'out', { 'custom.transform': 'negative-Y' }),
    override('byName', 'hidden', { 'custom.hideFrom': { viz: true, legend: true } }),
  ]
  const custom = { stacking: { mode: 'normal', group: 'A' }, thresholdsStyle: { mode: 'line' } }
  const defaults = { custom, thresholds: { steps: [{ color: 'green' }, { color: '#f00', value: 8 }] } }
  const { lines, thresholds, warnings } = graph({ fieldConfig: { defaults, overrides } }, ...named('total', 'a', 'b', 'out', 'hidden'))
  expect(lines.map((l) => `${l.negative ? '-' : ''}${l.name} ${l.stack}`)).toEqual(['total none', 'a normal', 'b normal', '-out normal'])
  expect([thresholds, warnings]).toEqual([[{ value: 8, colour: seriesColour('#f00') }], []])
})

test('a series that is hidden from the graph stays in the legend', () => {
  const overrides = [
    override('byName', 'limit', { 'custom.hideFrom': { viz: true, legend: false }, unit: 'bytes', 'custom.stacking.mode': 'normal' }),
    override('byName', 'gone', { 'custom.hideFrom': { viz: true, legend: true } }),
  ]
  const { lines, warnings } = graph({ fieldConfig: { overrides } }, ...named('limit', 'gone', 'a', 'b'))
  expect(lines).toMatchObject([
    { name: 'limit', hidden: true, hideInLegend: false, axis: 'right' },
    { name: 'a', hidden: false, axis: 'left' },
    { name: 'b', hidden: false, axis: 'left' },
  ])
  expect(warnings).toEqual([])

  // A click shows it alone, and a second click hides it again.
  const initial = initialChoice(lines.map((l) => ({ ...l, key: l.name })))
  const once = isolate(initial, 'limit', initial)
  const twice = isolate(once, 'limit', initial)
  const shown = [initial, once, twice].map((choice) => lines.filter((l) => chosen(choice, l.name)).map((l) => l.name))
  expect(shown).toEqual([['a', 'b'], ['limit'], ['a', 'b']])
})

test('what a chart cannot draw is named', () => {
  const overrides = [override('byName', 'b', { unit: 's' }), override('byName', 'c', { unit: 'bytes' })]
  expect(graph({ fieldConfig: { overrides } }, ...named('a', 'b', 'c')).warnings).toEqual([
    'The right axis is shared by the units s, bytes.',
  ])
  const groups = {
    defaults: { custom: { stacking: { mode: 'normal' } } },
    overrides: [override('byRegexp', '/[cd]/', { 'custom.stacking.group': 'B' })],
  }
  expect(graph({ fieldConfig: groups }, ...named('a', 'b', 'c', 'd')).warnings).toEqual(['Only the largest stacking group is stacked.'])
  expect(graph({ transformations: [{ id: 'reduce' }] }, ...named('a')).warnings).toEqual(['The data has no time field.'])
})

test('the right axis of an old graph has its own unit, label and limits', () => {
  const axes = (right: Json) => {
    const yaxes = [{ format: 'percent', label: 'Used', min: 0, max: '100' }, right]
    return graph({ type: 'graph', yaxes, seriesOverrides: [{ alias: 'b', yaxis: 2 }] }, range([{ name: 'a' }, 5], [{ name: 'b' }, 2000]))
      .sheet
  }
  expect(axes({ format: 'bytes' })).toMatchObject({
    left: { range: [0, 100], label: 'Used' },
    right: { range: [0, 2100], unit: 'bytes', label: undefined },
  })
  expect(axes({ format: 'percent', label: 'Free', max: 5000 }).right).toMatchObject({ range: [0, 5000], label: 'Free' })
})

test('a logarithmic axis', () => {
  const { sheet } = graph(
    { type: 'graph', yaxes: [{ logBase: 10, min: 0 }], thresholds: [{ value: 100 }] },
    range([{}, 0.1, 1000, 0, null]),
  )
  expect(sheet.left).toMatchObject({ range: [0, 5], log: { base: 10, low: -2 } })
  expect(sheet.traces[0]?.line.map((v) => v && Math.round(v))).toEqual([1, 5, 0, null, null])
  expect([sheet.traces[0]?.values[1], sheet.thresholds[0]?.line]).toEqual([1000, 4])
  const warnings = (value: number) => graph({ type: 'graph', yaxes: [{ logBase: 2 }] }, range([{}, value, null, 1])).warnings
  const note = 'Zero and negative values lie at the bottom of the logarithmic axis.'
  expect([-1, 0, 1].map(warnings)).toEqual([[note], [note], []])
})

test.each([
  [{}, [1, null, 3, null, null]],
  [{ fieldConfig: { defaults: { custom: { spanNulls: true } } } }, [1, 2, 3, null, null]],
  [{ fieldConfig: { defaults: { custom: { spanNulls: 15e3 } } } }, [1, null, 3, null, null]],
  [{ type: 'graph', nullPointMode: 'null as zero' }, [1, 0, 3, 0, 0]],
  [{ targets: [{ expr: 'm', interval: '30s' }, { expr: 'n' }] }, [1, 2, 3, null, null]],
])('gaps with %j', (json, want) => {
  expect(graph(json, range([{}, 1, null, 3])).sheet.traces[0]?.line).toEqual(want)
})

test('legends', () => {
  const legend = { values: true, avg: true, current: true, sort: 'current', sortDesc: true, hideZero: true }
  expect(legendOf(panelOf({ type: 'graph', legend })).sort).toEqual({ by: 'lastNotNull', down: true })
  expect(legendOf(panelOf({ options: { legend: { calcs: ['max'], sortBy: 'Max' } } })).sort).toEqual({ by: 'max', down: false })
  const { lines } = graph({ type: 'graph', legend }, range([{ name: 'a' }, 0, null, 0], [{ name: 'b' }, 0, 1]))
  expect(lines.map((l) => l.hideInLegend)).toEqual([true, false])
})

test('stats', () => {
  const build = instant([{ version: '1.20', host: 'a' }, 1], [{ version: '2.0', host: 'b' }, 3])
  const byRefId = { defaults: { unit: 'bytes' }, overrides: [override('byFrameRefID', 'B', { unit: 'percentunit' })] }
  expect(texts({ fieldConfig: byRefId }, instant([{}, 2048]), instant([{}, 0.5]))).toEqual(['2 KiB', '50%'])
  const version = { reduceOptions: { fields: '/^version$/', calcs: ['first'] } }
  expect(texts({ targets: asTable, options: version, fieldConfig: { defaults: { unit: 's' } } }, build)).toEqual(['1.20'])
  expect(texts({ type: 'singlestat', targets: asTable, tableColumn: 'version' }, instant([{ version: '1.20' }, 1]))).toEqual(['1.20'])
  const rows = figures({ targets: asTable, options: { reduceOptions: { values: true } } }, build)
  expect(rows.map((f) => `${f.name}: ${f.text}`)).toEqual(['a 1.20: 1', 'b 2.0: 3'])
  expect(texts({ type: 'singlestat', format: 'bytes', postfix: '/s' }, instant([{}, 2048]))).toEqual(['2 KiB/s'])
  expect(texts({ options: { fieldOptions: { calcs: ['max'], defaults: { unit: 'percentunit' } } } }, range([{}, 0.93, 0]))).toEqual(['93%'])
  expect(texts({ fieldConfig: { defaults: { unit: 'si:mF' } } }, instant([{}, 1500]))).toEqual(['1.5 F'])
})

test('the colours of an old singlestat', () => {
  const stat = { type: 'singlestat', colors: ['red', 'orange', 'green'], valueMaps: [{ value: '7', text: 'Seven' }] }
  expect(figures({ ...stat, thresholds: '5,10' }, instant([{}, 7]))).toMatchObject([{ text: 'Seven', colour: 'orange' }])
  expect(figures({ ...stat, thresholds: '5,10' }, instant([{}, 2]))).toMatchObject([{ colour: 'red', threshold: '< 5' }])
  expect(figures({ ...stat, thresholds: '' }, instant([{}, 2]))).toMatchObject([{ colour: '' }])
})

test('the styles of an old table', () => {
  const styles = [
    { pattern: 'host', alias: 'Host', type: 'number', unit: 'short', link: true, linkUrl: 'd/abc/x?var-host=$__cell' },
    {
      pattern: 'Value #A',
      alias: 'Up',
      type: 'string',
      valueMaps: [{ value: '0', text: 'Down' }],
      thresholds: ['1'],
      colors: ['red', 'green'],
    },
    { pattern: 'Value #B', type: 'number', unit: 'bytes', decimals: 1 },
    { pattern: '/.*/', type: 'hidden' },
  ]
  const responses = [instant([{ host: '10', job: 'x' }, 0]), instant([{ host: '10' }, 1536])]
  const { frames, panel } = drawn({ type: 'table', styles, transform: 'table', targets: [...asTable, ...asTable] }, ...responses)
  expect([tableOf(frames[0]), panel.ignored]).toEqual([['Host|Up|Value #B', '10|Down|1.5 KiB'], []])
  expect(display(0, frames[0]?.fields.find((f) => f.name === 'Up')?.config ?? {}, { min: 0, max: 1 }).colour).toBe('red')
})

const cumulative = range([{ le: '+Inf' }, 100, 10], [{ le: '0.1' }, 90, 10], [{ le: '10' }, 99, 10], [{ le: '2' }, 99, 10])
const buckets = [{ expr: 'm', format: 'heatmap', legendFormat: '{{le}}' }]

function rows(json: Json, response: Instant) {
  const { frames, panel, plan } = drawn(json, response)
  return (panel.type === 'heatmap' ? heatOf : timelineOf)(seriesOf(frames), panel.options, plan)
}

test('the buckets of a histogram', () => {
  const bars = figures({ type: 'bargauge', targets: buckets, options: { reduceOptions: { calcs: ['first'] } } }, cumulative)
  expect(bars.map((f) => `${f.name}: ${f.text}`)).toEqual(['0.1: 90', '2: 9', '10: 0', '+Inf: 1'])
  const heat = rows({ type: 'heatmap', targets: buckets }, cumulative)
  expect([heat.ends, heat.rows.map((r) => r[0]), heat.most]).toEqual([[0, 0.1, 2, 10, Infinity], [90, 9, 0, 1], 90])
})

test('heatmaps of native histograms, of names and of values', () => {
  const histogram = {
    count: '4',
    sum: '9',
    buckets: [
      [0, '1', '2', '1'],
      [0, '2', '4', '3'],
    ],
  }
  const native = rows({ type: 'heatmap' }, { resultType: 'matrix', result: [{ metric: {}, histograms: [[15, histogram]] }] } as Instant)
  expect([native.ends, native.rows.map((r) => r[1])]).toEqual([
    [0, 1, 2, 4],
    [0, 1, 3],
  ])
  const values = range([{ name: 'a' }, 0, 20], [{ name: 'b' }, 1, 20])
  expect(rows({ type: 'heatmap' }, values).names).toEqual(['a', 'b'])
  const { ends, rows: counts } = rows({ type: 'heatmap', options: { calculate: true } }, values)
  expect([ends[1], counts[0]?.slice(0, 2), ends.at(-1), counts.at(-1)?.slice(0, 2)]).toEqual([2, [2, 0], 22, [0, 2]])
})

test('a state timeline', () => {
  const states = (defaults: Json) => {
    const { rows: [row] = [], states = [] } = rows({ type: 'state-timeline', fieldConfig: { defaults } }, range([{}, 0, 1, null, 90, 95]))
    return row?.map((i) => states[i ?? -1]?.text)
  }
  expect(states({ mappings: [{ type: 'value', options: { 0: { text: 'Down' } } }] })).toEqual(['Down', '1', undefined, '90', '95'])
  const thresholds = { steps: [{ color: 'green' }, { color: 'red', value: 80 }] }
  expect(states({ thresholds, custom: { spanNulls: true } })).toEqual(['< 80', '< 80', '< 80', '≥ 80', '≥ 80'])
})

test('links', () => {
  for (const url of ['javascript:alert(1)', ' JaVa\nScript:1', 'data:text/html,a', 'http://', '']) expect(safeURL(url)).toBeUndefined()
  for (const url of ['https://example.com/a', 'query?g0.expr=a:b', '/a']) expect(safeURL(url)).toBe(url)
  expect(['//example.com', '/\\example.com', '/\t/example.com', '/a'].map(isOutside)).toEqual([true, true, true, false])

  const [frame] = drawn(
    { type: 'table', targets: asTable },
    instant([{ 'a b': 'x&y=#', script: 'javascript:alert(1)', url: 'https://example.com/?a' }, 2]),
  ).frames
  const field = frame?.fields.at(-1)
  if (!frame || !field) throw new Error('no table')
  const several = { selected: [...constant('a').selected, ...constant('b').selected] }
  const scope = withData(
    new Map([
      ['job', several],
      ['__url_time_range', verbatim('from=now-1h&to=now')],
    ]),
    { frame, field, row: 0 },
  )
  // biome-ignore-start lint/suspicious/noTemplateCurlyInString: this is Grafana's notation.
  expect(urlOf('/d/abc/title?var-a=${__data.fields["a b"]}&n=${__value.raw}&$__url_time_range', scope, 'eu')).toBe(
    'dashboards?uid=abc&region=eu&var-a=x%26y%3D%23&n=2&from=now-1h&to=now',
  )
  expect(urlOf('http://$host/$host', new Map([['host', constant('a:1/@b')]]))).toBeUndefined()
  expect(urlOf('http://$host/$host', new Map([['host', constant('a:1')]]))).toBe('http://a:1/a%3A1')
  expect(urlOf('d/abc?var-j=$job', scope)).toBe('dashboards?uid=abc&var-j=a&var-j=b')
  expect(['${__data.fields.url}', '${__data.fields.script}', '${__data.fields.script:raw}'].map((url) => urlOf(url, scope))).toEqual([
    'https://example.com/?a',
    undefined,
    undefined,
  ])
  // biome-ignore-end lint/suspicious/noTemplateCurlyInString: see above.
})

test('rows beyond the limit are not dropped in silence', () => {
  const many = instant(...Array.from({ length: 40 }, (_, i): [Record<string, string>, number] => [{ n: `${i}` }, 1]))
  const json = { targets: asTable, options: { reduceOptions: { values: true } } }
  expect(drawn({ ...json, type: 'stat' }, many).warnings).toEqual(['Only the first 25 values are shown.'])
  expect(figures({ ...json, type: 'piechart' }, many)).toHaveLength(40)
})

test('a ratio without its numerator has no data', () => {
  const options = { mode: 'binary', binary: { left: 'errors', operator: '/', right: 'all' }, replaceFields: true }
  expect(texts({ transformations: [{ id: 'calculateField', options }] }, instant(), ...named('all'))).toEqual([])
})

test('two spellings of a bound are one row', () => {
  const heat = rows({ type: 'heatmap', targets: buckets }, range([{ le: '1' }, 2], [{ le: '1.0' }, null, 3], [{ le: '+Inf' }, 5, 5]))
  expect(heat.rows.map((r) => r.slice(0, 2).join())).toEqual(['2,3', '3,2'])
})

test('regex mappings apply to labels, also in the names of rows, but not to numbers', () => {
  const mappings = [{ type: 'regex', options: { pattern: '([^.]*)\\..*', result: { text: '$1' } } }]
  const { frames, panel, scope } = drawn(
    {
      type: 'piechart',
      targets: [{ expr: 'm', format: 'table', instant: true }],
      options: { reduceOptions: { values: true } },
      fieldConfig: { defaults: { unit: 'bytes', decimals: 1, mappings } },
    },
    instant([{ host: 'web.example.com' }, 1536.75]),
  )
  expect(reducedOf(frames, panel, scope).map((r) => [r.name, r.text])).toEqual([['web', '1.5 KiB']])
})

test('a text shows the parts of a URL as they are', () => {
  expect(inText('$__url_time_range', new Map([['__url_time_range', verbatim('from=1&to=2')]]))).toBe('from=1&to=2')
})
