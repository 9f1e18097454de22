import { expect, test } from 'vitest'
import { equalities, fromAlertmanagerLink, readMatchers, showMatchers } from './matchers'

test('matchers are read as they are typed', () => {
  const shown = (text: string) => {
    const read = readMatchers(text)
    return typeof read === 'string' ? read : showMatchers(read)
  }
  expect(shown('{job="a b", x!=""}')).toBe('job="a b", x!=""')
  expect(shown(' job = api  host.name=~web-.* ,')).toBe('job="api", host.name=~"web-.*"')
  expect(shown(String.raw`a!~"1\.2"`)).toBe(String.raw`a!~"1\\.2"`)
  expect(shown('')).toBe('')
  for (const bad of ['job', 'job=', 'a="b', '=b', 'a="b"c']) expect(shown(bad)).toContain('is not a matcher')
})

test('any labels survive being shown and read', () => {
  const all = equalities({ 'a b=': 'x"\\n\n\t\u0001}', 名称: '{,}' })
  expect(readMatchers(showMatchers(all))).toEqual(all)
})

test('links to Alertmanager’s UI lead to our pages', () => {
  expect(fromAlertmanagerLink('#/alerts?receiver=team%5C.a')).toEqual(['notifications', { receiver: 'team\\.a' }])
  expect(fromAlertmanagerLink('#/silences/new?filter=%7Ba%3D%22b%22%7D')).toEqual(['silences', { matchers: '{a="b"}', comment: '' }])
  expect(fromAlertmanagerLink('#/silences/12-ab/edit')).toEqual(['silences', { search: '12-ab' }])
  expect(fromAlertmanagerLink('#other')).toBeUndefined()
})
