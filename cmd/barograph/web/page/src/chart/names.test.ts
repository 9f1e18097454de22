import { expect, test } from 'vitest'
import { splitNames } from './names'

/** shortest writes each name with an ellipsis for every part that may be shortened. */
const shortest = (names: string[]) => splitNames(names).map((parts) => parts.map((p) => (p.kept ? p.text : '…')).join(''))

test.each([
  ['a difference at the end', ['checkout-service-5d8f-abcde', 'checkout-service-5d8f-xyz12'], ['…-abcde', '…-xyz12']],
  [
    'a difference in the middle',
    ['node_load1{instance="10.0.0.1:9100", job="node"}', 'node_load1{instance="10.0.0.2:9100", job="node"}'],
    ['…="10.0.0.1…', '…="10.0.0.2…'],
  ],
  [
    'two differences',
    ['production cluster a, network bytes in', 'production cluster a, network bytes out', 'production cluster b, network bytes in'],
    ['… a… in', '… a… out', '… b…'],
  ],
  ['an unrelated name', ['Total', 'checkout-service-frontend-1', 'checkout-service-frontend-2'], ['Total', 'checkout…-1', 'checkout…-2']],
  [
    'one name begins with the other',
    ['bytes received by the node', 'bytes received by the node (max)'],
    ['bytes received by the node', '… (max…'],
  ],
  ['a long word', [`${'x'.repeat(32)}a`, `${'x'.repeat(32)}b`], ['…a', '…b']],
  ['a short common beginning', ['Memory used by programs', 'Memory free'], ['Memory used by programs', 'Memory free']],
  [
    'equal and empty names',
    ['the very same long name', 'the very same long name', ''],
    ['the very same long name', 'the very same long name', ''],
  ],
])('the kept parts of names with %s', (_, names, want) => {
  expect(shortest(names)).toEqual(want)
})

test('the parts add up to the name, and split no character', () => {
  const names = ['𝒳'.repeat(17), `${'𝒳'.repeat(16)}𝒴`, 'a long beginning  {{{{{{\n🙂 ', 'a long beginning  {{{{{{\n🙃 ']
  const all = splitNames(names)
  expect(all.map((parts) => parts.map((p) => p.text).join(''))).toEqual(names)
  expect(all.flat().filter((p) => /\p{Surrogate}/u.test(p.text))).toEqual([])
})
