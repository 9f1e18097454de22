import { expect, test } from 'vitest'
import { changes, discoveredRows, targetRows, type Target } from './list'

const target = (instance: string, health: Target['health'], more: Partial<Target> = {}): Target => ({
  discoveredLabels: { __address__: instance }, labels: { instance, job: 'node', zone: 'a' }, scrapePool: 'node', scrapeUrl: `http://${instance}/metrics`, globalUrl: '',
  lastError: '', lastScrape: '', lastScrapeDuration: 0, health, ...more,
})

test('targets that are down come first', () => {
  const all = [target('a:1', 'up'), target('b:1', 'unknown'), target('c:1', 'down', { lastError: 'Connection refused', node: 'n2' }), target('d:1', 'up', { scrapePool: 'web' })]
  const rows = targetRows(all, '')
  expect(rows.map((r) => r.target.labels.instance)).toEqual(['c:1', 'b:1', 'a:1', 'd:1'])
  expect(rows[0]!.labels).toEqual([['zone', 'a']])
  expect(rows[0]!.text).toContain('connection refused')
  expect(rows[3]!.labels).toEqual([['job', 'node'], ['zone', 'a']])
  expect(targetRows(all, 'web')).toHaveLength(1)
})

test('dropped targets come first in what was discovered', () => {
  const found = { activeTargets: [target('a:1', 'up')], droppedTargets: [{ discoveredLabels: { __address__: 'b:1' }, scrapePool: 'node', droppedBy: 'rule 1 drops it' }], droppedTargetCounts: { node: 1 } }
  const rows = discoveredRows(found, '')
  expect(rows.map((r) => r.state)).toEqual(['dropped', 'active'])
  expect(rows[0]!.text).toContain('rule 1 drops it')
  expect(discoveredRows(found, 'web')).toHaveLength(0)
})

test('a step of relabelling is shown by what it changes', () => {
  expect(changes({ a: '1', b: '2' }, { a: '1', c: '3' })).toBe('c=3 without b')
  expect(changes({ a: '1' }, { a: '1' })).toBe('')
})
