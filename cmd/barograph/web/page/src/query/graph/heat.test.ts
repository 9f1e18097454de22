import { expect, test } from 'vitest'
import type { Series } from '../answer'
import { heatOf } from './heat'

const classic = (le: string, values: string[], more = {}): Series => ({ metric: { le, ...more }, values: values.map((v, i) => [i, v]) })

test('classic buckets count what the ones below have not', () => {
  const series = [classic('+Inf', ['10', '4']), classic('1', ['9', '4']), classic('0.5', ['4', '4'])]
  const heat = heatOf(series, [0, 1000, 2000], 1000)!
  expect(heat.ends).toEqual([0, 0.5, 1, Infinity])
  expect(heat.rows).toEqual([[4, 4, null], [5, 0, null], [1, 0, null]])
  expect(heat.most).toBe(5)
  // Those of several instances are added up.
  const twice = heatOf([...series.map((s) => ({ ...s, metric: { ...s.metric, instance: 'a' } })), ...series.map((s) => ({ ...s, metric: { ...s.metric, instance: 'b' } }))], [0, 1000, 2000], 1000)!
  expect(twice.rows).toEqual([[8, 8, null], [10, 0, null], [2, 0, null]])
})

test('native histograms of different fineness share rows', () => {
  const at = (t: number, ...buckets: [number, string, string, string][]) => [t, { count: '', sum: '', buckets }] as [number, { count: string; sum: string; buckets: [number, string, string, string][] }]
  const heat = heatOf(
    [{ metric: {}, histograms: [at(0, [3, '-1e-128', '1e-128', '2'], [0, '1', '2', '6'], [0, '8', '16', '1']), at(1, [0, '1', '4', '8'])] }],
    [0, 1000], 1000,
  )!
  expect(heat.ends).toEqual([0, 1, 2, 4, 8, 16])
  expect(heat.rows).toEqual([[2, 0], [6, 4], [0, 4], [0, 0], [1, 0]])
})

test('fine buckets over a wide range are few rows, and lose nothing', () => {
  const growth = 2 ** (1 / 256)
  const buckets = Array.from({ length: 4000 }, (_, i): [number, string, string, string] => [0, String(0.001 * growth ** i), String(0.001 * growth ** (i + 1)), '1'])
  const heat = heatOf([{ metric: {}, histograms: [[0, { count: '', sum: '', buckets }]] }], [0], 1000)!
  expect(heat.rows.length).toBeLessThanOrEqual(100)
  expect(heat.rows.reduce((sum, row) => sum + row[0]!, 0)).toBeCloseTo(4000)
  expect(heatOf([{ metric: { job: 'a' }, values: [[0, '1']] }], [0], 1000)).toBeUndefined()
})
