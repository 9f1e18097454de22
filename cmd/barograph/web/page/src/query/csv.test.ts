import { expect, test } from 'vitest'
import { graphCSV, tableCSV, textCell } from './csv'

const time = Date.UTC(2026, 10, 22, 21, 30) / 1000

test.each(['', 'node', 'web-1:9100', '/var/lib', '__name__', 'Zürich', '北京', 'marketing-1', 'up{job="a"}'])(
  '%j is written as it is',
  (text) => expect(textCell(text)).toBe(text),
)

const formulas = ['=1+1', '+1', '-1', '@A1', ' =1', '＝1', "'a", '#N/A']
const numbers = ['007', '200', '1e5', '.5', '1.10', '12345678901234567890', '50%', '$5', '(5)', 'TRUE', 'false']
const dates = ['1-2', '3/4', '2026-11-22', '21:30', 'MARCH1', 'sept2', 'Dec 5, 2026']
test.each([...formulas, ...numbers, ...dates])('%j stays text', (text) => expect(textCell(text)).toBe(`="${text}"`))

test('text cannot end its formula or its cell', () => {
  expect(textCell('="&A1&"')).toBe('="=""&A1&"""')
  expect(textCell('a;=1\r\n=2\t')).toBe('="a"&CHAR(59)&"=1"&CHAR(13)&CHAR(10)&"=2"&CHAR(9)')
})

test('long text stays within the limits of a formula', () => {
  const text = `1${'😀'.repeat(300)}`
  const pieces = textCell(text).slice(2, -1).split('"&"')
  expect(pieces.join('')).toBe(text)
  for (const piece of pieces) expect(encodeURIComponent(piece) && piece.length).toBeLessThanOrEqual(255)
  expect(textCell(`=${'a'.repeat(9000)};=1`)).toBe(`'=${'a'.repeat(9000)};'=1`)
})

test('a graph has exact values, and empty cells for gaps', () => {
  const csv = graphCSV([
    { metric: { __name__: 'x', a: '1', b: '2' }, values: [[time + 15.5, '-0.30000000000000004']] },
    {
      metric: {},
      values: [
        [time, '-Inf'],
        [time + 15.5, 'NaN'],
      ],
      histograms: [[time + 30, { count: '2', sum: '3' }]],
    },
  ])
  expect(csv.split('\r\n')).toEqual([
    'Time (UTC),"x{a=""1"", b=""2""}",Value',
    '2026-11-22 21:30:00,,"=""-Inf"""',
    '2026-11-22 21:30:15.500,-0.30000000000000004,NaN',
    '2026-11-22 21:30:30,,"{""count"":""2"",""sum"":""3""}"',
    '',
  ])
})

test('a table has a column for each label, whose name is text too', () => {
  const csv = tableCSV({
    resultType: 'vector',
    result: [
      { metric: { __name__: 'x', code: '007' }, value: [time, '1e+21'] },
      { metric: { '=name': 'a,b', constructor: 'c' }, value: [time, '2'] },
    ],
  })
  expect(csv.split('\r\n')).toEqual([
    '"=""=name""",__name__,code,constructor,Time (UTC),Value',
    ',x,"=""007""",,2026-11-22 21:30:00,1e+21',
    '"a,b",,,c,2026-11-22 21:30:00,2',
    '',
  ])
})

test('tables of ranges, numbers and strings', () => {
  const result = [
    {
      metric: { a: 'b' },
      values: [
        [time, '1'],
        [time + 1, '2'],
      ] as [number, string][],
    },
  ]
  expect(tableCSV({ resultType: 'matrix', result })).toBe('a,Time (UTC),Value\r\nb,2026-11-22 21:30:00,1\r\nb,2026-11-22 21:30:01,2\r\n')
  expect(tableCSV({ resultType: 'scalar', result: [time, '42'] })).toBe('Time (UTC),Value\r\n2026-11-22 21:30:00,42\r\n')
  expect(tableCSV({ resultType: 'string', result: [time, '42'] })).toBe('Time (UTC),Value\r\n2026-11-22 21:30:00,"=""42"""\r\n')
})
