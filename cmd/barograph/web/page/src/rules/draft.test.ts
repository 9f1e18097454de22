import { expect, test } from 'vitest'
import { readDraft, requestOf, ruleDraft, writeDraft } from './draft'
import type { Group, Rule } from './groups'

const labels: Rule['labels'] = { severity: 'page' }
const base = ruleDraft({ interval: 15 } as Group, { query: 'up == 0', duration: 300, labels } as Rule)
const link = new URLSearchParams('rule_group=g&range=1d&for=1m')

test('a link has only what differs from its rule', () => {
  expect(readDraft(link, base)).toMatchObject({ expr: 'up == 0', for: '1m', interval: '15s', 'label[]': 'severity=page' })
  expect(String(writeDraft(link, base, base))).toBe('rule_group=g&range=1d')
  const changed = writeDraft(link, { ...base, 'label[]': 'a=1\n\n b={{ $value }} ' }, base)
  expect(changed.getAll('label[]')).toEqual(['a=1', 'b={{ $value }}'])
})

test('emptied fields override the rule', () => {
  const params = writeDraft(link, { ...base, for: '', 'label[]': '' }, base)
  expect(String(requestOf(params))).toBe('rule_group=g&for=0s&label%5B%5D=')
})
