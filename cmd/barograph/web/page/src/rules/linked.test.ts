import { expect, test } from 'vitest'
import type { Group, Rule } from './groups'
import { findLinked } from './linked'

const rule = (name: string, query: string, ...ids: string[]) => ({ name, query, alerts: ids.map((linkId) => ({ linkId })) }) as Rule
const groups = [
  { rules: [rule('Warning', 'disk > 90', 'pay-1', 'web-10'), rule('Critical', 'disk > 90'), rule('Central', '', 'db-1')] },
] as Group[]
const found = (expr: string, id?: string) => findLinked(groups, expr, id).map((l) => [l.rule.name, l.alert?.linkId])

test('a link leads to its own alert', () => {
  expect(found('disk > 90', 'web-10')).toEqual([['Warning', 'web-10']])
  expect(found('hidden > 1', 'db-1')).toEqual([['Central', 'db-1']])
})

test('no other alert stands in for the linked one', () => {
  for (const id of ['resolved', undefined]) {
    expect(found('disk>90', id)).toEqual([
      ['Warning', undefined],
      ['Critical', undefined],
    ])
  }
  expect(found('up', 'resolved')).toEqual([])
})
