// A dashboard file may contain anything. These functions treat a value of the wrong type as missing.

export type Json = Record<string, unknown>

export const object = (v: unknown): Json => (typeof v === 'object' && v !== null && !Array.isArray(v) ? (v as Json) : {})

export const objects = (v: unknown): Json[] => (Array.isArray(v) ? v.filter((e) => typeof e === 'object' && e !== null).map(object) : [])

export const text = (v: unknown): string => (typeof v === 'string' ? v : typeof v === 'number' ? String(v) : '')

/** texts reads a list, or a single value as a list of one. */
export const texts = (v: unknown): string[] => (Array.isArray(v) ? v : v === undefined || v === null ? [] : [v]).map(text)

export function number(v: unknown): number | undefined {
  const n = typeof v === 'string' && v.trim() ? Number(v) : v
  return typeof n === 'number' && Number.isFinite(n) ? n : undefined
}

/** own looks up a key that may be any text, such as "constructor". */
export const own = (v: unknown, key: string): unknown => (Object.hasOwn(object(v), key) ? object(v)[key] : undefined)

/** at follows a path such as options.legend.calcs. */
export const at = (v: unknown, path: string): unknown => path.split('.').reduce((inner, key) => object(inner)[key], v)

/** pattern compiles /expression/flags. Without the slashes, the expression must match the whole text. It throws if it is invalid. */
export function pattern(source: string): RegExp {
  const [, body, flags = ''] = /^\/(.*)\/([gimsuy]*)$/s.exec(source) ?? []
  return body === undefined ? new RegExp(`^(?:${source})$`) : new RegExp(body, flags.replace(/[gy]/g, ''))
}

export function isPattern(source: string): boolean {
  try {
    return !!pattern(source)
  } catch {
    return false
  }
}

/** matches is false if the expression is invalid. */
export function matches(source: string, value: string): boolean {
  try {
    return pattern(source).test(value)
  } catch {
    return false
  }
}

/** mapTexts replaces every string within a value, down to a depth that no option exceeds. */
export function mapTexts(v: unknown, change: (s: string) => string, depth = 6): unknown {
  if (typeof v === 'string') return change(v)
  if (typeof v !== 'object' || v === null || !depth) return v
  if (Array.isArray(v)) return v.map((inner) => mapTexts(inner, change, depth - 1))
  return Object.fromEntries(Object.entries(v).map(([key, inner]) => [key, mapTexts(inner, change, depth - 1)]))
}
