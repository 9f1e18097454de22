// Writes values in units, which are named by Grafana's unit IDs.
import { showTime } from '../app/time'

/** Scale is a multiple of a unit, such as KiB. */
interface Scale {
  size: number
  suffix: string
}

interface Unit {
  /** In ascending order. A value is written in the largest scale that it reaches. */
  scales: Scale[]
  /** Converts a value to the base of the scales. */
  factor?: number
  prefix?: string
  /** Writes values that are not shown as a number and a suffix. */
  words?(value: number): string
  /** The values are 0 and 1. */
  boolean?: boolean
}

const large = ['', 'k', 'M', 'G', 'T', 'P', 'E']

const fixed = (suffix: string): Unit => ({ scales: [{ size: 1, suffix }] })
const counted = (suffix: string): Unit => ({ scales: large.map((p, i) => ({ size: 1000 ** i, suffix: p + suffix })) })
const decimal = (name: string, factor = 1): Unit => ({ factor, scales: large.map((p, i) => ({ size: 1000 ** i, suffix: ` ${p}${name}` })) })
const binary = (name: string, factor = 1): Unit => ({
  factor,
  scales: large.map((p, i) => ({ size: 1024 ** i, suffix: ` ${p && `${p.toUpperCase()}i`}${name}` })),
})
const physical = (name: string, factor = 1): Unit => ({
  factor,
  scales: ['n', 'µ', 'm', ...large].map((p, i) => ({ size: 1000 ** (i - 3), suffix: ` ${p}${name}` })),
})

const timeScales = Object.entries({ ns: 1e-9, µs: 1e-6, ms: 1e-3, s: 1, min: 60, h: 3600, d: 86400, y: 365 * 86400 }).map(
  ([name, size]) => ({ size, suffix: ` ${name}` }),
)
const time = (factor: number): Unit => ({ factor, scales: timeScales })
const duration = (factor: number): Unit => ({ ...time(factor), words: (v) => durationOf(v * factor) })
const date = (words: (ms: number) => string): Unit => ({
  scales: [],
  words: (ms) => (Math.abs(ms) <= maxDate ? words(ms) : si(ms)),
})
const truth = (no: string, yes: string): Unit => ({ scales: [], boolean: true, words: (v) => (v ? yes : no) })

// The largest time that a Date can hold, in milliseconds.
const maxDate = 8.64e15

const units = new Map<string, Unit>(
  Object.entries({
    short: counted(''),
    sishort: counted(''),
    none: fixed(''),
    string: fixed(''),
    locale: { ...fixed(''), words: (v) => v.toLocaleString() },
    sci: { ...fixed(''), words: (v) => v.toExponential(2) },
    percent: fixed('%'),
    percentunit: { ...fixed('%'), factor: 100 },
    humidity: fixed('%H'),
    ppm: fixed(' ppm'),
    dB: fixed(' dB'),
    dBm: fixed(' dBm'),

    bytes: binary('B'),
    kbytes: binary('B', 2 ** 10),
    mbytes: binary('B', 2 ** 20),
    gbytes: binary('B', 2 ** 30),
    tbytes: binary('B', 2 ** 40),
    pbytes: binary('B', 2 ** 50),
    decbytes: decimal('B'),
    deckbytes: decimal('B', 1e3),
    decmbytes: decimal('B', 1e6),
    decgbytes: decimal('B', 1e9),
    dectbytes: decimal('B', 1e12),
    decpbytes: decimal('B', 1e15),
    bits: binary('b'),
    decbits: decimal('b'),

    Bps: decimal('B/s'),
    KBs: decimal('B/s', 1e3),
    MBs: decimal('B/s', 1e6),
    GBs: decimal('B/s', 1e9),
    binBps: binary('B/s'),
    KiBs: binary('B/s', 2 ** 10),
    MiBs: binary('B/s', 2 ** 20),
    GiBs: binary('B/s', 2 ** 30),
    bps: decimal('b/s'),
    Kbits: decimal('b/s', 1e3),
    Mbits: decimal('b/s', 1e6),
    Gbits: decimal('b/s', 1e9),
    binbps: binary('b/s'),
    pps: decimal('p/s'),

    cps: counted('/s'),
    ops: counted(' ops/s'),
    reqps: counted(' req/s'),
    rps: counted(' reads/s'),
    wps: counted(' writes/s'),
    iops: counted(' IOPS'),
    eps: counted(' events/s'),
    mps: counted(' msg/s'),
    recps: counted(' records/s'),
    rowsps: counted(' rows/s'),
    cpm: counted('/min'),
    opm: counted(' ops/min'),
    reqpm: counted(' req/min'),
    rpm: counted(' reads/min'), // Revolutions per minute are rotrpm.
    wpm: counted(' writes/min'),

    ns: time(1e-9),
    µs: time(1e-6),
    us: time(1e-6),
    ms: time(1e-3),
    s: time(1),
    m: time(60),
    h: time(3600),
    d: time(86400),
    dtdurationms: duration(1e-3),
    dtdurations: duration(1),
    dthms: duration(1),
    dtdhms: duration(1),
    clockms: duration(1e-3),
    clocks: duration(1),

    dateTimeAsIso: date(showTime),
    dateTimeAsIsoNoDateIfToday: date(showTime),
    dateTimeAsUS: date(showTime),
    dateTimeAsLocal: date(showTime),
    dateTimeAsSystem: date(showTime),
    dateTimeFromNow: date(fromNow),
    // Grafana's dates are in milliseconds. This ID is our own, for the timestamps of Prometheus metrics.
    timestamp: { scales: [], words: (v) => format(v * 1000, 'dateTimeAsIso') },

    hertz: physical('Hz'),
    rothz: physical('Hz'),
    rotrpm: fixed(' rpm'),
    celsius: fixed(' °C'),
    fahrenheit: fixed(' °F'),
    kelvin: fixed(' K'),
    watt: physical('W'),
    kwatt: physical('W', 1e3),
    mwatt: physical('W', 1e-3),
    watth: physical('Wh'),
    kwatth: physical('Wh', 1e3),
    joule: physical('J'),
    volt: physical('V'),
    mvolt: physical('V', 1e-3),
    amp: physical('A'),
    mamp: physical('A', 1e-3),
    currencyUSD: { ...counted(''), prefix: '$' },
    currencyEUR: { ...counted(''), prefix: '€' },
    currencyGBP: { ...counted(''), prefix: '£' },

    bool: truth('False', 'True'),
    bool_yes_no: truth('No', 'Yes'),
    bool_on_off: truth('Off', 'On'),
  } satisfies Record<string, Unit>),
)

/** unitChoices are the units that the query page offers. */
export const unitChoices: readonly { id: string; name: string }[] = [
  { id: 'short', name: 'Number' },
  { id: 'bytes', name: 'Bytes' },
  { id: 'binBps', name: 'Bytes per second' },
  { id: 'bps', name: 'Bits per second' },
  { id: 's', name: 'Seconds' },
  { id: 'ms', name: 'Milliseconds' },
  { id: 'percentunit', name: 'Percent (0–1)' },
  { id: 'percent', name: 'Percent (0–100)' },
  { id: 'cps', name: 'Per second' },
  { id: 'celsius', name: 'Degrees Celsius' },
  { id: 'hertz', name: 'Hertz' },
  { id: 'watt', name: 'Watts' },
  { id: 'timestamp', name: 'Unix time' },
]

/** isUnit is false for a word that may be one of Grafana's IDs, but that we can only write as a suffix. */
export const isUnit = (id: string): boolean => units.has(id) || !/^\w+$/.test(id)

function unitOf(id: string | undefined): Unit {
  const known = units.get(id || 'short')
  if (known) return known
  const [, kind, text = ''] = /^(\w+):(.*)$/s.exec(id ?? '') ?? []
  switch (kind) {
    case 'prefix':
      return { ...fixed(''), prefix: text }
    case 'suffix':
      return fixed(` ${text.trimStart()}`)
    case 'si': {
      // The first letter may say what scale the values are in: 1500 in si:mF are 1.5 F.
      const name = text.trimStart()
      const power = name.length > 1 ? [...'fpnµm kMGTPE'].indexOf(name.charAt(0).replace(/[uμ]/, 'µ')) : -1
      return power < 0 ? physical(name) : physical(name.slice(1), 1000 ** (power - 5))
    }
    case 'count':
      return counted(` ${text}`)
    case 'currency':
      return { ...counted(''), prefix: text }
    case 'time':
      return date(showTime)
    default:
      return fixed(` ${id}`)
  }
}

function scaleOf({ scales }: Unit, size: number): Scale {
  const base = scales.find((s) => s.size === 1) ?? { size: 1, suffix: '' }
  return size === 0 ? base : (scales.findLast((s) => size >= s.size * (1 - 1e-12)) ?? scales[0] ?? base)
}

/** Precision is a fixed number of decimals, or else a number of significant digits. */
interface Precision {
  digits: number
  decimals?: number
}

/** round never changes the digits before the point: 1023 B stays as it is. */
function round(v: number, { digits, decimals }: Precision): string {
  if (Math.abs(v) >= 1e15) return Number(v.toPrecision(digits)).toExponential()
  if (typeof decimals === 'number' && decimals >= 0) return v.toFixed(Math.min(decimals, 20)).replace(/^-(?=[0.]*$)/, '')
  const rounded = Math.abs(v) >= 10 ** digits ? Math.round(v) : Number(v.toPrecision(digits))
  return rounded !== 0 && Math.abs(rounded) < 1e-4 ? rounded.toExponential() : String(rounded)
}

function inScale(v: number, unit: Unit, scale: Scale, precision: Precision): string {
  return (unit.prefix ?? '') + round(v / scale.size, precision) + scale.suffix
}

function write(value: number, unit: Unit, precision: Precision): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf'
  if (unit.words) return unit.words(value)
  const v = value * (unit.factor ?? 1)
  const scale = scaleOf(unit, Math.abs(v))
  // Rounding may reach the next scale, as from 999.9 to 1k.
  const next = scaleOf(unit, Math.abs(Number(round(v / scale.size, precision))) * scale.size)
  if (next.size > scale.size) return inScale(Math.sign(v) * next.size, unit, next, precision)
  return inScale(v, unit, scale, precision)
}

/** format writes a value in a unit, with three significant digits unless decimals are given. An unknown unit is written as a suffix. */
export function format(value: number, unit?: string, decimals?: number): string {
  return write(value, unitOf(unit), { digits: 3, decimals })
}

/** formatDigits writes a value in a unit, with a number of significant digits. */
export function formatDigits(value: number, unit: string | undefined, digits: number): string {
  return write(value, unitOf(unit), { digits })
}

/** formatClosely writes a value that is being inspected: with four digits, and plain numbers, often counts, in full up to a million. */
export function formatClosely(value: number, unit?: string): string {
  const plain = !unit || unit === 'short'
  return formatDigits(value, plain && Math.abs(value) < 1e6 ? 'none' : unit, 4)
}

/** si writes a plain number with an SI prefix from a thousand on: 40M, 1.5G. */
export function si(value: number, digits = 5): string {
  if (Number.isFinite(value) && Math.abs(value) >= 1e21) return round(value, { digits })
  return formatDigits(Number(value.toPrecision(digits)), 'short', digits)
}

/** durationOf writes seconds in their two largest units: 3d 4h. */
function durationOf(seconds: number): string {
  if (Math.abs(seconds) < 60) return format(seconds, 's')
  let left = Math.round(Math.abs(seconds))
  const parts = Object.entries({ y: 365 * 86400, d: 86400, h: 3600, m: 60, s: 1 }).map(([name, size]) => {
    const count = Math.floor(left / size)
    left -= count * size
    return count ? count + name : ''
  })
  const first = parts.findIndex(Boolean)
  return `${seconds < 0 ? '-' : ''}${parts[first]} ${parts[first + 1] ?? ''}`.trim()
}

function fromNow(ms: number): string {
  const seconds = Math.round((Date.now() - ms) / 1000)
  return seconds === 0 ? 'now' : seconds > 0 ? `${durationOf(seconds)} ago` : `in ${durationOf(-seconds)}`
}

/** axisTicks returns round values between two ends, in about as many intervals as are asked for. They are round in the unit's scale. */
export function axisTicks([low, high]: readonly [number, number], intervals: number, id?: string, integers = false): number[] {
  const unit = unitOf(id)
  if (unit.boolean) return [0, 1].filter((v) => v >= low && v <= high)
  const factor = unit.factor ?? 1
  const size = scaleOf(unit, Math.max(Math.abs(low), Math.abs(high)) * factor).size / factor
  const least = (high - low) / size / Math.max(1, intervals)
  const power = 10 ** Math.floor(Math.log10(least))
  const fine = ([1, 2, 2.5, 5].find((m) => m * power >= least * (1 - 1e-9)) ?? 10) * power * size
  const step = integers && high - low >= 1 && fine < 3 ? ([1, 2].find((n) => n >= fine * (1 - 1e-9)) ?? 5) : fine
  const first = Math.ceil(low / step - 1e-9)
  const count = Math.min(Math.floor(high / step + 1e-9) - first + 1, intervals + 2)
  return count > 0 && Number.isFinite(step) ? Array.from({ length: count }, (_, i) => (first + i) * step) : []
}

/** axisLabels writes the ticks of an axis between two ends, with as many digits as it takes to tell them apart. */
export function axisLabels(ticks: number[], [low, high]: readonly [number, number], id?: string): string[] {
  const unit = unitOf(id)
  if (!unit.scales.length) return ticks.map((v) => write(v, unit, { digits: 12 }))
  const factor = unit.factor ?? 1
  const scale = scaleOf(unit, Math.max(Math.abs(low), Math.abs(high)) * factor)
  return ticks.map((v) => {
    // A tick is still round in a scale that is a thousand times smaller: 200M, but 0.2 GiB.
    const own = scaleOf(unit, Math.abs(v) * factor)
    return inScale(v * factor, unit, v === 0 || Math.round(scale.size / own.size) === 1000 ? own : scale, { digits: 12 })
  })
}
