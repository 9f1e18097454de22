import { expect, test } from 'vitest'
import { lastPushFailed, ownLabels, selectorOf, showPushed } from './groups'

const group = { path: 'job/a', labels: { job: 'a' }, series: 1 }

test('a push has failed if no later one was accepted', () => {
  const early = '2026-01-01T10:00:00Z'
  const late = '2026-01-01T10:00:00.5Z'
  expect(lastPushFailed({ ...group, lastPush: early })).toBe(false)
  expect(lastPushFailed({ ...group, lastFailure: early })).toBe(true)
  expect(lastPushFailed({ ...group, lastPush: early, lastFailure: late })).toBe(true)
  expect(lastPushFailed({ ...group, lastPush: late, lastFailure: early })).toBe(false)
})

test('a series is shown without the labels of its group', () => {
  const labels = { __name__: 'rows', job: 'a', instance: '', table: 'orders' }
  expect(ownLabels({ labels, type: 'gauge', value: '1' }, group)).toEqual([['table', 'orders']])
})

test('selectors quote names and values', () => {
  expect(selectorOf({ job: 'a"\\', 'host.name': 'x' })).toBe('{job="a\\"\\\\", "host.name"="x"}')
})

test('values are written in full, and timestamps get their date', () => {
  const shown = (name: string, value: string) => showPushed({ labels: { __name__: name }, type: 'gauge', value })
  expect([shown('size_bytes', '1.798357457e+09'), shown('a', '+Inf')]).toEqual(['1798357457', '+Inf'])
  expect(shown('backup_last_success_timestamp_seconds', '1.798357457e+09')).toMatch(/^1798357457 \(2026-12-2\d /)
})
