import { expect, test, vi } from 'vitest'
import type { Group, Rule } from './groups'
import { backtestHref, isLink, linkName, runbookOf, silenceURL } from './links'

vi.mock('../app/place', () => ({ hrefTo: (page: string, params: URLSearchParams) => `${page}?${params}` }))

test('a silence has the labels as Alertmanager parses them', () => {
  const url = silenceURL('https://am.example/x', { alertname: 'A&B #1', 'größe.max': 'a"b\\c\nd', 'no good': 'x' })
  const [base, filter = ''] = url.split('?filter=')
  expect(base).toBe('https://am.example/x/#/silences/new')
  expect(filter).toMatch(/^[\w%.]+$/)
  expect(decodeURIComponent(filter)).toBe(String.raw`{alertname="A&B #1",größe.max="a\"b\\c\nd"}`)
})

test('rules with the same name have different backtests', () => {
  const rules = ['recording', 'alerting', 'alerting'].map((type) => ({ type, name: 'A' }) as Rule)
  const group = { file: 'f', name: 'g', owner: 'shop', rules } as Group
  expect(rules.slice(1).map((r) => backtestHref(group, r))).toEqual([
    'backtest?file=f&rule_group=g&rule_name=A&owner=shop',
    'backtest?file=f&rule_group=g&rule_name=A&rule_index=1&owner=shop',
  ])
})

test('only complete web addresses are links', () => {
  expect(['https://a/b', 'javascript:alert(1)', 'https://a/{{$labels.job}}', 'see https://a'].map((text) => isLink('note', text))).toEqual([
    true,
    false,
    false,
    false,
  ])
  expect(['runbook_url', 'url', 'on_call_link'].map(linkName)).toEqual(['Runbook', 'Url', 'On call'])
})

test('a runbook has several names, and may have the spaces of a label', () => {
  expect(runbookOf({ dashboard: 'https://d', runbook: 'https://a/host 1' })).toBe('https://a/host 1')
  expect(runbookOf({ runbook_url: 'https://a' })).toBe('https://a')
  expect(runbookOf({ runbook: 'ask Ann' })).toBeUndefined()
  expect(isLink('summary', 'https://a is down')).toBe(false)
})
