const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

/** bytes writes a number of bytes with three digits. */
export function bytes(n: number): string {
  let unit = 0
  while (n >= 1000 && unit < units.length - 1) {
    n /= 1024
    unit++
  }
  return `${unit ? Number(n.toPrecision(3)) : n} ${units[unit]}`
}

// Made once: toLocaleString looks for its locale with each number.
const thousands = new Intl.NumberFormat('en')

/** count writes a whole number, by thousands. */
export function count(n: number): string {
  return thousands.format(n)
}

/** seconds writes a short time with three digits. */
export function seconds(s: number): string {
  return s >= 1 ? `${Number(s.toPrecision(3))} s` : `${Number((s * 1000).toPrecision(s < 0.001 ? 2 : 3))} ms`
}
