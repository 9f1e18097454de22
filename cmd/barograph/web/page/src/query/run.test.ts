import { expect, test } from 'vitest'
import { Refusal } from '../app/api'
import { faultOf } from './fault'
import { alike } from './run'

const series = (...metrics: Record<string, string>[]) => metrics.map((metric) => ({ metric }))

test('the series of a comparison are found among those that it compares', () => {
  const all = series({ __name__: 'x', i: '1', zone: 'a' }, { __name__: 'x', i: '2', zone: 'a' }, { __name__: 'x', i: '2', zone: 'b' })
  const places = (...hits: Record<string, string>[]) => {
    const isHit = alike(series(...hits), all)
    return all.flatMap((s, i) => (isHit(s) ? [i] : []))
  }
  expect(places({ __name__: 'x', i: '2', zone: 'a' })).toEqual([1])
  expect(places({ i: '2' })).toEqual([1, 2]) // x > on (i) y
  expect(places({ i: '1', zone: 'a', limit: 'of the other side' })).toEqual([0]) // x > on (i) group_left (limit) y
  expect(places({})).toEqual([0, 1, 2])
})

test('the place of an error', () => {
  const at = (expr: string, message: string) => faultOf(expr, new Refusal('bad_data', message, 400))?.at
  expect(at('load foo', 'invalid parameter "query": 1:6: parse error: unexpected identifier "foo"')).toBe(5)
  expect(at('sum(\n  x y\n)', '2:5: parse error: unexpected identifier "y"')).toBe(9)
  expect(at('x', 'query timed out')).toBeUndefined()
  expect(faultOf('x', new Error('1:6: parse error: of something else'))).toBeUndefined()
})
