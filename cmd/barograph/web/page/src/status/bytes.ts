import { format } from '../units/units'

/** showBytes writes a size with three digits: 1.5 GiB, 512 B. */
export const showBytes = (n: number): string => format(n, 'bytes')

/** showBytesOf writes a part of a size, and their unit only once if it is the same: 214 of 252 GiB. */
export function showBytesOf(part: number, total: number): string {
  const [first, second] = [showBytes(part), showBytes(total)]
  const [number, unit] = first.split(/\s/)
  return `${unit === second.split(/\s/)[1] ? number : first} of ${second}`
}
