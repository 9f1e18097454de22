import { expect, test } from 'vitest'
import { withComments } from './comments'

test('comments stay with their selectors', () => {
  const original = '# the share\n# of errors\nsum(errors{a="#1"}) # since the start\n/\n# all of them\nsum(requests)\n# the end'
  const formatted = '  sum(errors{a="#1"})\n/\n  sum(\n    requests\n  )'
  expect(withComments(formatted, original).split('\n')).toEqual([
    '  # the share',
    '  # of errors',
    '  # since the start',
    '  sum(errors{a="#1"})',
    '/',
    '  sum(',
    '    # all of them',
    '    requests',
    '  )',
    '# the end',
  ])
})

test('comments stay without any selector', () => {
  expect(withComments('1 + 2', '# a\n1+ # b\n2')).toBe('# a\n1 + 2\n# b')
  expect(withComments('x{a="# b"}', 'x{ a="# b" }')).toBe('x{a="# b"}')
})
