import { aggregateOpTerms, functionIdentifierTerms } from '@prometheus-io/codemirror-promql/dist/cjs/complete/promql.terms'
import { expect, test } from 'vitest'
import { descriptions, functionAt } from './functions'
import { parser } from './promql'

test('every function and aggregation that the editor offers is explained', () => {
  const names = [...functionIdentifierTerms, ...aggregateOpTerms].map((term) => term.label)
  expect(names.length).toBeGreaterThan(90)
  expect(names.filter((name) => !descriptions.has(name))).toEqual([])
  // The server knows these, but the editor's grammar does not yet.
  expect([...descriptions.keys()].filter((name) => !names.includes(name))).toEqual(['integral', 'max_of', 'min_of'])
})

test.each([
  ['|rate(x[5m])', 'rate(range)'],
  ['sum(ra|te(x[5m]))', 'rate(range)'],
  ['sum(rate|(x[5m]))', 'rate(range)'],
  ['sum(rate(|))', 'rate(range)'],
  ['SU|M by (job) (x)', 'sum(vector)'],
  ['integ|ral(x[5m])', 'integral(range, strategy?)'],
  ['rate(x|[5m])', undefined],
  ['rate(x[5m])|', undefined],
  ['ra|te + 1', undefined],
  ['sum by (cou|nt) (x)', undefined],
  ['x{a="ra|te(y)"}', undefined],
  ['x # ra|te(y)', undefined],
  ['construc|tor(x)', undefined],
])('the function at the cursor in %s', (marked, signature) => {
  const expr = marked.replace('|', '')
  expect(functionAt(parser.parse(expr), expr, marked.indexOf('|'))?.signature).toBe(signature)
})
