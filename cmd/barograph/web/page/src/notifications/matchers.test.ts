import { expect, test } from 'vitest'
import { equalities, fromAlertmanagerLink, showMatchers } from './matchers'

test('matchers are written with the escapes that the node reads', () => {
  const all = equalities({ 'a b=': 'x"\\n\n\t}', 名称: '{,}', path: 'C:\\temp\r' })
  expect(showMatchers(all)).toBe(String.raw`"a b="="x\"\\n\n\u0009}", "名称"="{,}", path="C:\\temp\u000d"`)
})

test('links to Alertmanager’s UI lead to our pages', () => {
  expect(fromAlertmanagerLink('#/alerts?receiver=team%5C.a')).toEqual(['notifications', { receiver: 'team\\.a' }])
  expect(fromAlertmanagerLink('#/silences/new?filter=%7Ba%3D%22b%22%7D')).toEqual(['silences', { matchers: '{a="b"}', comment: '' }])
  expect(fromAlertmanagerLink('#/silences/12-ab/edit')).toEqual(['silences', { search: '12-ab' }])
  expect(fromAlertmanagerLink('#other')).toBeUndefined()
})
