import { expect, test } from 'vitest'
import type { Alert } from '../rules/groups'
import { groupFiring, healthOf, noteOf, ownQueries, rangeFor, severities, showSeverities } from './figures'

const alert = (alertname: string, severity: string, minute: number, state: Alert['state'] = 'firing'): Alert => ({
  labels: { alertname, severity },
  annotations: { summary: `at ${minute}` },
  state,
  activeAt: `2026-01-01T00:0${minute}:00Z`,
  value: '1',
})

test('health follows the most severe problem', () => {
  expect(healthOf([]).text).toBe('Healthy')
  expect(healthOf([{ severity: 'info' }]).text).toBe('Healthy')
  expect(healthOf([{ severity: 'info' }, { severity: 'warning' }]).text).toBe('Warning')
  expect(healthOf([{ severity: 'warning' }, { severity: 'critical' }]).text).toBe('Critical')
})

test('firing alerts are grouped, the most severe first', () => {
  const alerts = [
    alert('Note', 'info', 9),
    alert('Slow', 'warning', 1),
    alert('Slow', 'warning', 3),
    alert('Full', 'warning', 2),
    alert('Soon', 'critical', 5, 'pending'),
    alert('Slow', 'critical', 0),
  ]
  expect(groupFiring(alerts).map((g) => `${g.count} ${g.severity} ${g.name} ${g.newest.annotations.summary}`)).toEqual([
    '1 critical Slow at 0',
    '2 warning Slow at 3',
    '1 warning Full at 2',
    '1 info Note at 9',
  ])
  const bySeverity = { info: 1, '': 2, warning: 3, page: 4 }
  expect(severities({ firing: 10, pending: 0, bySeverity }).map(([name]) => name)).toEqual(['page', 'warning', '', 'info'])
})

test('muted alerts are marked', () => {
  const alerts = [alert('Slow', 'warning', 1), alert('Slow', 'warning', 2), alert('Full', 'info', 2), alert('Note', 'none', 3)]
  const groups = groupFiring(alerts, (a) => a.annotations.summary === 'at 2')
  expect(groups.map(noteOf)).toEqual(['2 alerts, 1 muted', '', 'muted'])
})

test('the graphs grow with the age of the node', () => {
  const minutes = (age: number) => rangeFor(-age * 60_000, 0) / 60_000
  expect([0, 5, 6, 29, 31, 600].map(minutes)).toEqual([2, 5, 15, 30, 60, 60])
})

test('the graphs select the nodes by name', () => {
  expect(ownQueries(['db.1', 'it\'s "(odd)"']).series).toContain(
    String.raw`barograph_head_series{job="barograph", instance=~"(db\\.1|it's \"\\(odd\\)\"):[0-9]+"}`,
  )
  expect(ownQueries([]).series).toContain('barograph_head_series{job="barograph"}')
})

test('the severities add up to the number of firing alerts', () => {
  const shown = (firing: number, bySeverity: Record<string, number>) =>
    showSeverities({ firing, pending: 1, bySeverity }).replaceAll('\u00a0', ' ')
  expect(shown(6, { warning: 4, critical: 2 })).toBe('2 critical, 4 warning')
  expect(shown(9, { '': 2, info: 1, warning: 4, critical: 2 })).toBe('2 critical, 4 warning, 3 other')
  expect(shown(7, { info: 2, warning: 3, critical: 2 })).toBe('2 critical, 3 warning, 2 info')
  expect(shown(2, { '': 2 })).toBe('without a severity')
  expect(shown(0, {})).toBe('')
})
