import { expect, test } from 'vitest'
import { alertRows, queryParams, ruleRows, settings, type Group, type Rule } from './groups'

const rule = (name: string, more: Partial<Rule> = {}): Rule => ({
  type: 'alerting', name, query: name + ' > 1', labels: {}, health: 'ok', evaluationTime: 0, lastEvaluation: '', state: 'inactive', alerts: [], ...more,
})
const alert = (state: 'firing' | 'pending', at: string, labels: Record<string, string>) => ({ labels: { cluster: 'a', ...labels }, annotations: { summary: 'It is ' + state }, state, activeAt: at, value: '2e+00' })
const group = (...rules: Rule[]): Group => ({ name: 'g', file: 'f.yml', rules, interval: 15, evaluationTime: 0, lastEvaluation: '', node: 'n2' })

test('what fires and what is broken comes first', () => {
  const { rows, common } = alertRows([
    group(
      rule('Idle'),
      rule('Watchdog', { state: 'firing', alerts: [alert('firing', '2026-12-22T00:09:00Z', { severity: 'none' })] }),
      rule('Soon', { state: 'pending', alerts: [alert('pending', '2026-12-22T00:00:00Z', { severity: 'critical' })] }),
      rule('Full', {
        health: 'err', lastError: 'no such thing', state: 'firing',
        alerts: [alert('firing', '2026-12-22T00:00:00Z', { severity: 'critical', disk: 'old' }), alert('firing', '2026-12-22T00:05:00Z', { severity: 'critical', disk: 'new' })],
      }),
      rule('recorded', { type: 'recording' }),
    ),
  ])
  expect(rows.map((r) => [r.state, r.name, r.severity, r.labels.join()])).toEqual([
    ['firing', 'Full', 'critical', 'disk,new'],
    ['firing', 'Full', 'critical', 'disk,old'],
    ['firing', 'Watchdog', 'none', ''],
    ['err', 'Full', undefined, ''],
    ['pending', 'Soon', 'critical', ''],
    ['inactive', 'Idle', undefined, ''],
  ])
  expect(common).toEqual({ cluster: 'a' })
  expect(new Set(rows.map((r) => r.key)).size).toBe(rows.length)
  expect(rows[0]!.text).toContain('cluster="a"')
})

test('a single alert keeps all its labels', () => {
  expect(alertRows([group(rule('Full', { alerts: [alert('firing', '', { disk: 'a' })] }))]).rows[0]!.labels).toEqual([['cluster', 'a'], ['disk', 'a']])
})

test('broken rules come first', () => {
  const rows = ruleRows([group(rule('a'), rule('b', { state: 'firing' }), rule('c', { health: 'err', lastError: 'Parse error' }), rule('d', { health: 'unknown' }))])
  expect(rows.map((r) => r.rule.name).join('')).toBe('cbda')
  expect(rows[0]!.text).toContain('parse error')
  expect(rows[0]!.text).toContain('node="n2"')
})

test('the rules of a group stay together, and groups with broken rules come first', () => {
  const rows = ruleRows([group(rule('a'), rule('b', { state: 'firing' })), group(), { ...group(rule('c'), rule('d', { health: 'err' })), name: 'h' }])
  expect(rows.map((r) => r.rule.name).join('')).toBe('dcba')
})

test('a rule whose template fails counts as failing, and its alert still fires', () => {
  const groups = [group(rule('a', { state: 'firing', templateError: 'No such function', alerts: [alert('firing', '', {})] }))]
  expect(alertRows(groups).rows.map((r) => r.state)).toEqual(['firing', 'err'])
  expect(ruleRows(groups)).toMatchObject([{ state: 'err', text: expect.stringContaining('no such function') }])
})

test('the query of an alert begins before it', () => {
  const now = Date.UTC(2026, 11, 22)
  const range = (hours: number) => queryParams('up', now - hours * 3600e3, undefined, now)['g0.range_input']
  expect([0.1, 1, 5, 20, 40, 2000].map(range)).toEqual(['1h', '2h', '12h', '2d', '1w', '1w'])
  expect(queryParams('up')).toEqual({ 'g0.expr': 'up', 'g0.tab': '0', 'g0.range_input': '1h' })
})

test('a rule shows all its settings', () => {
  expect(settings(rule('a', { duration: 300, labels: { severity: 'page' }, annotations: { summary: 'Too slow' } }))).toBe('for 5m severity=page summary="Too slow"')
  expect(settings(rule('a', { type: 'recording', duration: undefined, annotations: undefined }))).toBe('')
})

test('groups that differ only in their owner are told apart', () => {
  const groups = ['payments', 'shop'].map((owner) => ({ ...group(rule('a')), owner }))
  for (const rows of [ruleRows(groups), alertRows(groups).rows]) {
    expect(rows[0]!.key).not.toBe(rows[1]!.key)
    expect(rows.map((r) => r.text.includes('payments'))).toEqual([true, false])
  }
})
