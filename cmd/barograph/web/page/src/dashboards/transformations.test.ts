import { expect, test } from 'vitest'
import type { Instant, Labels } from '../query/answer'
import { transformations } from './options'
import { drawn, instant, override, range, tableOf } from './testing'
import { transform } from './transformations'

type Step = [id: string, options?: object]

const stepsOf = (steps: Step[]) => steps.map(([id, options]) => ({ id, options }))

function tables(steps: Step[], responses: Instant[], more = {}) {
  const targets = responses.map((r) => ({ expr: 'm', format: 'table', instant: r.resultType === 'vector' }))
  return drawn({ type: 'table', targets, transformations: stepsOf(steps), ...more }, ...responses).frames.map(tableOf)
}

const fromSeries = (steps: Step[], ...responses: Instant[]) =>
  drawn({ type: 'table', transformations: stepsOf(steps) }, ...responses).frames.map(tableOf)

const info = instant([{ host: 'a', job: 'x', os: 'linux' }, 1], [{ host: 'b', job: 'x', os: 'bsd' }, 1])
const memory = instant([{ host: 'b', job: 'x' }, 2048], [{ host: 'c', job: 'x' }, 4096])
const disks = instant([{ host: 'a', disk: 'sda' }, 10], [{ host: 'a', disk: 'sdb' }, 30], [{ host: 'b', disk: 'sda' }, 5])

test('without transformations, the results of queries are merged', () => {
  expect(tables([], [info, memory])).toEqual([['host|job|os|Value #A|Value #B', 'a|x|linux|1|', 'b|x|bsd|1|2048', 'c|x|||4096']])
  const named = [instant([{ __name__: 'm', a: 'x' }, 1]), instant([{ __name__: 'n', a: 'x' }, 2])]
  expect(tables([], named)).toEqual([['a|Value #A|Value #B', 'x|1|2']])
  expect(fromSeries([], range([{ name: 'a' }, 1, 2], [{ name: 'b' }, null, 3]))).toEqual([['a|b', '1|', '2|3']])
})

test('merge', () => {
  const merged = ['disk|host|Value #A|job|os|Value #B', 'sda|a|10|x|linux|1', 'sdb|a|30|x|linux|1', 'sda|b|5|x|bsd|1']
  expect(tables([['merge']], [disks, info])).toEqual([merged])
  // A query without results has no column, but the others keep their names.
  expect(tables([['merge']], [instant(), memory])).toEqual([['host|job|Value #B', 'b|x|2048', 'c|x|4096']])
  const contradicting = [instant([{ a: 'x', b: '1' }, 1]), instant([{ a: 'x', b: '2' }, 2]), instant([{ a: 'x' }, Number.NaN])]
  expect(tables([['merge']], contradicting)).toEqual([['a|b|Value #A|Value #B|Value #C', 'x|1|1||NaN', 'x|2||2|NaN']])
})

test('joins', () => {
  const outer = ['host|job 1|os|Value #A|job 2|Value #B', 'a|x|linux|1||', 'b|x|bsd|1|x|2048', 'c||||x|4096']
  expect(tables([['seriesToColumns', { byField: 'host' }]], [info, memory])).toEqual([outer])
  expect(tables([['joinByField', { byField: 'host', mode: 'inner' }]], [info, memory])).toEqual([[outer[0], outer[2]]])
  const hosts = (mode: string) => tables([['joinByField', { byField: 'host', mode }]], [disks, memory])[0]?.slice(1)
  expect(hosts('outer')).toEqual(['a|sdb|30||', 'b|sda|5|x|2048', 'c|||x|4096'])
  expect(hosts('outerTabular')).toEqual(['a|sda|10||', 'a|sdb|30||', 'b|sda|5|x|2048', 'c|||x|4096'])
  expect(fromSeries([['joinByField']], range([{ name: 'late' }, null, 2]), range([{ name: 'early' }, 1]))).toEqual([
    ['late|early', '|1', '2|'],
  ])
})

test('an inner join with an empty result has no rows', () => {
  const options = { byField: 'host', mode: 'inner' }
  const responses = [info, memory, instant()]
  expect(tables([['joinByField', options]], responses)).toEqual([])
  expect(tables([['merge'], ['joinByField', options]], responses)[0]).toHaveLength(4)
  const transformations = [{ id: 'joinByField', options, filter: { id: 'byRefId', options: '/A|B/' } }]
  expect(tables([], responses, { transformations })[0]).toHaveLength(2)
})

test('organize, with overrides applied afterwards', () => {
  const organize = {
    excludeByName: { job: true, os: false, constructor: true },
    indexByName: { 'Value #B': 0, host: 1 },
    renameByName: { 'Value #B': 'Memory', os: '', host: '$column host' },
  }
  const overrides = [override('byName', 'Memory', { unit: 'bytes' }), override('byName', 'Value #A', { 'custom.hidden': true })]
  const steps: Step[] = [
    ['joinByField', { byField: 'host' }],
    ['organize', organize],
    ['sortBy', { sort: [{ field: 'Memory', desc: true }] }],
  ]
  expect(tables(steps, [info, memory], { fieldConfig: { defaults: { unit: 's' }, overrides } })).toEqual([
    ['Memory|job host|os', '4 KiB|c|', '2 KiB|b|bsd', '|a|linux'],
  ])
})

test.each([
  [{ include: { names: ['os', '$column'] } }, 'job|os'],
  [{ include: { pattern: '/^V|^host$/' } }, 'host|Value'],
  [{ include: { pattern: 'o' }, exclude: {} }, undefined],
  [{ exclude: { names: ['Value'], pattern: 'j.*' } }, 'host|os'],
])('filterFieldsByName %j', (options, want) => {
  expect(tables([['filterFieldsByName', options]], [info])[0]?.[0]).toBe(want)
})

test('labelsToFields', () => {
  const series = instant([{ host: 'a', name: 'used' }, 1], [{ host: 'a', name: 'free' }, 2])
  expect(fromSeries([['labelsToFields', { valueLabel: 'name' }], ['merge']], series)).toEqual([['free|host|used', '2|a|1']])
  expect(fromSeries([['labelsToFields', { keepLabels: ['name'] }], ['merge']], series)).toEqual([['Value|name', '2|free', '1|used']])
})

test('groupBy', () => {
  const fields = {
    host: { operation: 'groupby', aggregations: [] },
    disk: { operation: 'aggregate', aggregations: ['last', 'count'] },
    Value: { operation: 'aggregate', aggregations: ['sum'] },
  }
  expect(tables([['groupBy', { fields }]], [disks])).toEqual([['host|disk (last)|disk (count)|Value (sum)', 'a|sdb|2|40', 'b|sda|1|5']])
  const renamed: Step = ['organize', { renameByName: { host: 'Host', Value: 'Size' }, excludeByName: { disk: true } }]
  expect(tables([renamed, ['groupBy', { fields }]], [disks])).toEqual([['Host|Size (sum)', 'a|40', 'b|5']])
})

test('calculateField', () => {
  const last = (options: object) => tables([['merge'], ['calculateField', options]], [info, memory])[0]?.map((row) => row.split('|').at(-1))
  expect(last({})).toEqual(['Total', '1', '2049', '4096'])
  expect(last({ mode: 'binary', binary: { left: 'Value #B', operator: '-', right: 'Value #A' } })).toEqual([
    'Value #B - Value #A',
    '',
    '2047',
    '',
  ])
  const binary = { left: { matcher: { id: 'byName', options: 'Value #B' } }, operator: '/', right: { fixed: '1024' } }
  expect(last({ mode: 'binary', binary, alias: 'KiB' })).toEqual(['KiB', '', '2', '4'])
  const mean: Step = ['calculateField', { reduce: { reducer: 'mean' }, replaceFields: true }]
  expect(fromSeries([mean], range([{ name: 'a' }, 1, 2], [{ name: 'b' }, 3]))).toEqual([['Mean', '2', '2']])
})

test('reduce and renameByRegex', () => {
  const steps: Step[] = [
    ['renameByRegex', { regex: '(.*):\\d+', renamePattern: '$1' }],
    ['reduce', { reducers: ['lastNotNull', 'max'] }],
  ]
  expect(fromSeries(steps, range([{ name: 'a:80' }, 5, 2, Number.NaN], [{ name: 'b' }, 1]))).toEqual([
    ['Field|Last *|Max', 'a|2|5', 'b|1|1'],
  ])
})

test('a filter limits a transformation to one query', () => {
  const transformations = [{ id: 'organize', filter: { id: 'byRefId', options: 'B' }, options: { excludeByName: { job: true } } }]
  expect(tables([], [memory, memory], { transformations }).map((t) => t[0])).toEqual(['host|job|Value #A', 'host|Value #B'])
})

test('every listed transformation exists, leaves its input alone, and takes any options', () => {
  const { frames } = drawn({ type: 'timeseries' }, range([{ name: 'a', b: 'c' }, 1, 2]), range([{ name: 'b' }, 3]))
  const before = JSON.stringify(frames)
  for (const [id, { implemented }] of transformations) {
    expect(transform(frames, [{ id }]), id).not.toBe(frames)
    for (const v of [null, 1, 'a', [], [null, 1, {}], { a: 1 }]) {
      transform(frames, [{ id, options: Object.fromEntries((implemented.match(/\w+/g) ?? []).map((key) => [key, v])) }])
    }
  }
  expect(JSON.stringify(frames)).toBe(before)
})

test('large tables work, and tables that explode are refused', () => {
  const many = (label: (i: number) => Labels, count = 5000) =>
    instant(...Array.from({ length: count }, (_, i): [Labels, number] => [label(i), i]))
  const hosts = new Array(16).fill(many((i) => ({ host: `h${i}` }), 2000))
  for (const step of [['merge'], ['joinByField', { byField: 'host' }]] as Step[]) expect(tables([step], hosts)[0]).toHaveLength(2001)
  const same = many((i) => ({ job: 'x', id: `${i}` }))
  expect(() => tables([['joinByField', { byField: 'job', mode: 'inner' }]], [same, same])).toThrow('more than 200000 rows')
  expect(() => tables([['merge']], [same, many((i) => ({ other: `${i}` }))])).toThrow('too few labels in common')
}, 60_000)

test('merge goes by the new names of columns, and labels sort as numbers', () => {
  const responses = [instant([{ q: '0.9' }, 1], [{ q: '0.75' }, 2]), instant([{ p: '0.9' }, 3], [{ p: '0.75' }, 4])]
  const steps: Step[] = [['organize', { renameByName: { p: 'q' } }], ['merge'], ['sortBy', { sort: [{ field: 'q' }] }]]
  expect(tables(steps, responses)).toEqual([['q|Value #A|Value #B', '0.75|2|4', '0.9|1|3']])
})

test('a join says what it drops', () => {
  const targets = [disks, memory].map(() => ({ expr: 'm', format: 'table', instant: true }))
  const warnings = (byField: string) =>
    drawn({ type: 'table', targets, transformations: stepsOf([['joinByField', { byField }]]) }, disks, memory).warnings
  expect(warnings('host')).toEqual(['The join has dropped all but the last row for each host.'])
  expect(warnings('job')).toEqual(['The join has dropped the results without job.'])
})
