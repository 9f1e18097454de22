import { expect, test } from 'vitest'
import { partsOf } from './parts'

const texts = (expr: string) => partsOf(expr).map((p) => ' '.repeat(p.depth) + p.text)

test('an expression is taken apart', () => {
  expect(texts('sum by (job) (rate(a{b="c"}[5m])) / on (job) (time() - b offset 1d) > 5')).toEqual([
    'sum by (job) (rate(a{b="c"}[5m])) / on (job) (time() - b offset 1d) > 5',
    ' sum by (job) (rate(a{b="c"}[5m])) / on (job) (time() - b offset 1d)',
    '  sum by (job) (rate(a{b="c"}[5m]))',
    '   rate(a{b="c"}[5m])',
    '    a{b="c"}[5m]',
    '  time() - b offset 1d',
    '   time()',
    '   b offset 1d',
  ])
  expect(texts('sum(')).toEqual([])
  expect(texts('1 + 2')).toEqual(['1 + 2'])
  expect(texts('max_over_time(rate(a[5m])[1h:1m] offset 1d)')).toEqual(['max_over_time(rate(a[5m])[1h:1m] offset 1d)', ' rate(a[5m])[1h:1m] offset 1d', '  rate(a[5m])', '   a[5m]'])
})

test('what counts series is valid for each part', () => {
  expect(partsOf('rate(a[5m]) * scalar(b)').map((p) => p.count)).toEqual(['count(rate(a[5m]) * scalar(b)\n)', 'count(rate(a[5m])\n)', 'count(last_over_time(a[5m]\n))', undefined, 'count(b\n)'])
  expect(partsOf('-(1 + time())')[0]!.count).toBeUndefined()
})
