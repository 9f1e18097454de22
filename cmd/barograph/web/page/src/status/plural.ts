import { count } from '../explore/amounts'

/** plural writes a number with a regular noun: 1 node, 1,024 shards. */
export const plural = (n: number, noun: string): string => `${count(n)} ${noun}${n === 1 ? '' : 's'}`
