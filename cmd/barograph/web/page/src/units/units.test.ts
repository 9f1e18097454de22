import { expect, test } from 'vitest'
import { utc } from '../app/settings'
import { axisLabels, axisTicks, format, formatClosely, si, unitChoices } from './units'

test('plain numbers have SI prefixes', () => {
  const values = [0, 40e6, 1.5e9, 1024, 999.9999, -2500, 0.005, 0.1 + 0.2, 0.00002, 123456789, 2e18, 3e21, NaN, -Infinity]
  expect(values.map((v) => si(v)).join(' ')).toBe('0 40M 1.5G 1.024k 1k -2.5k 0.005 0.3 2e-5 123.46M 2E 3e+21 NaN -Inf')
})

test.each<[number, string | undefined, string]>([
  [12345, undefined, '12.3k'],
  [999.9, 'short', '1k'],
  [12345.6, 'none', '12346'],
  [0.1234, 'percentunit', '12.3%'],
  [-12.34, 'percent', '-12.3%'],
  [0, 'bytes', '0 B'],
  [1023, 'bytes', '1023 B'],
  [1023.9, 'bytes', '1 KiB'],
  [-1536, 'bytes', '-1.5 KiB'],
  [1536, 'decbytes', '1.54 kB'],
  [2048, 'kbytes', '2 MiB'],
  [2e6, 'Bps', '2 MB/s'],
  [2 ** 21, 'binBps', '2 MiB/s'],
  [1e9, 'bps', '1 Gb/s'],
  [0, 'ms', '0 s'],
  [0.25, 's', '250 ms'],
  [1e-6, 's', '1 µs'],
  [1500, 'µs', '1.5 ms'],
  [5400, 's', '1.5 h'],
  [3 * 86400 + 4 * 3600 + 5, 'dtdurations', '3d 4h'],
  [3600, 'dtdurations', '1h'],
  [2.4e9, 'hertz', '2.4 GHz'],
  [0.85, 'volt', '850 mV'],
  [1200, 'rotrpm', '1200 rpm'],
  [1500, 'reqps', '1.5k req/s'],
  [1, 'bool_yes_no', 'Yes'],
  [0, 'bool', 'False'],
  [NaN, 'bool', 'NaN'],
  [Infinity, 'bytes', '+Inf'],
  [1e300, 'dateTimeAsIso', '1e+300'],
  [3, 'suffix: cores', '3 cores'],
  [3, 'prefix:#', '#3'],
  [3, 'widgets', '3 widgets'],
  [3, 'constructor', '3 constructor'],
])('%d in %s is %s', (value, unit, text) => {
  expect(format(value, unit)).toBe(text)
})

test('decimals and digits can be chosen', () => {
  expect(format(1024, 'bytes', 2)).toBe('1.00 KiB')
  expect(format(-0.001, 'none', 1)).toBe('0.0')
  expect(format(1.26, 'none', -1)).toBe('1.26')
  expect(format(1, 'none', 1000)).toHaveLength(22)
  expect(formatClosely(0.99954, 'percentunit')).toBe('99.95%')
  expect([123456, 1234567].map((v) => formatClosely(v))).toEqual(['123456', '1.235M'])
})

test('dates are absolute or relative', () => {
  utc.set(true)
  expect(format(86400e3, 'dateTimeAsIso')).toBe('1970-01-02 00:00:00')
  expect(format(86400, 'timestamp')).toBe('1970-01-02 00:00:00')
  utc.set(false)
  expect(format(Date.now() - 26.5 * 3600e3, 'dateTimeFromNow')).toBe('1d 2h ago')
  expect(format(Date.now() + 26.5 * 3600e3, 'dateTimeFromNow')).toBe('in 1d 2h')
})

test('all units that can be chosen are known', () => {
  for (const { id } of unitChoices) expect(format(1e-12, id)).not.toBe(`1e-12 ${id}`)
})

test('ticks are round in the scale of their labels', () => {
  const axis = (low: number, high: number, unit?: string) => axisLabels(axisTicks([low, high], 4, unit), [low, high], unit).join(', ')
  expect(axis(0, 3.9 * 2 ** 30, 'bytes')).toBe('0 B, 1 GiB, 2 GiB, 3 GiB')
  expect(axis(0, 1.1 * 2 ** 30, 'bytes')).toBe('0 B, 0.5 GiB, 1 GiB')
  expect(axis(0, 1.1e9)).toBe('0, 500M, 1G')
  expect(axis(0, 1, 'percentunit')).toBe('0%, 25%, 50%, 75%, 100%')
  expect(axis(0, 0.35, 's')).toBe('0 s, 100 ms, 200 ms, 300 ms')
  expect(axis(-7000, 7000, 's')).toBe('-1 h, 0 s, 1 h')
  expect(axis(1e6, 1000350)).toBe('1M, 1.0001M, 1.0002M, 1.0003M')
  expect(axis(0, 1.05, 'bool_on_off')).toBe('Off, On')
  expect(axis(0, 1000, 'cps')).toBe('0/s, 250/s, 500/s, 750/s, 1k/s')
  expect(axisTicks([0, 1], 4, 'bytes', true)).toEqual([0, 1])
  expect(axisTicks([0, 10], 4, 'short', true)).toEqual([0, 5, 10])
  expect(axis(1, 1)).toBe('')
  expect(axis(-1e308, 1e308)).toBe('')
})
