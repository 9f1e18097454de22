import { showBytes } from '../status/bytes'
import { showSpan } from '../app/time'

/** Needs say what would fail, for some shards, if something were lost now. */
export interface Needs {
  neededToWrite?: boolean
  neededToRead?: boolean
}

/** Node as api/v1/status/nodes has it. What is left out is not known, as of nodes of older versions. */
export interface Node extends Needs {
  id: string
  name: string
  zone: string
  software: string
  health: 'alive' | 'suspect' | 'dead' | 'left' | 'unknown'
  since: string
  state: 'active' | 'draining' | 'lost' | 'outside'
  incompatible?: boolean
  replicas: number
  filling: number
  waiting: number
  leaving: number
  copy?: { daysDone: number; daysLeft: number }
  gaps?: { from: string | null; to: string | null }[]
  started?: string
  web?: string
  disk?: { free: number; total: number }
  memory?: { used: number; limit: number }
  clock?: { offset: number; wrong?: boolean }
  secondsLeft?: number
  repair?: { gaps: number; days: number; bytes: number; secondsLeft?: number }
}

/** Nodes is what one node knows of all. */
export interface Nodes {
  cluster: string
  regionId: string
  waits?: string
  self: string
  leader: string
  shards: number
  replicationFactor: number
  nodes: Node[]
  moving: number
  waiting: number
  thin: number
  unwritable: number
  unreadable: number
  zones?: (Needs & { name: string })[]
}

/** State is how a node is, in a word; the lowest rank is to be seen first. */
export interface State {
  text: string
  kind: 'bad' | 'warn' | 'good' | 'dim'
  rank: number
}

export function stateOf(n: Node): State {
  if (n.health !== 'alive' && n.health !== 'suspect') {
    if (n.state === 'outside') return { text: 'gone', kind: 'dim', rank: 5 }
    const word = n.health === 'left' ? 'stopped' : n.health === 'unknown' ? 'never seen' : 'dead'
    return { text: n.state === 'lost' ? word + ', replaced' : word, kind: 'bad', rank: 0 }
  }
  if (n.incompatible) return { text: 'incompatible', kind: 'bad', rank: 1 }
  if (n.state === 'draining') return n.replicas > 0 ? { text: 'draining', kind: 'warn', rank: 2 } : { text: 'drained', kind: 'warn', rank: 2 }
  if (n.state === 'outside') return { text: 'not taken in', kind: 'warn', rank: 3 }
  return { text: 'alive', kind: 'good', rank: 4 }
}

/** ordered puts first what somebody has to see. */
export function ordered(nodes: Node[]): Node[] {
  return [...nodes].sort((a, b) => stateOf(a).rank - stateOf(b).rank || a.name.localeCompare(b.name, 'en', { numeric: true }) || (a.id < b.id ? -1 : 1))
}

const left = (seconds?: number) => (seconds ? `, about ${showSpan(seconds * 1000, 2)} left` : '')
const count = (n: number, what: string) => `${n} ${what}${n === 1 ? '' : 's'}`

/** workOf says what a node is busy with, and how much of it is left. */
export function workOf(n: Node, all: Nodes): string[] {
  const work: string[] = []
  const coming = n.filling + n.waiting
  if (coming > 0) {
    const { daysDone = 0, daysLeft = 0 } = n.copy ?? {}
    const copied = daysDone + daysLeft > 0 ? (n.filling * daysDone) / (daysDone + daysLeft) : 0
    const has = (n.replicas - n.filling + copied) / (n.replicas + n.waiting)
    work.push(`receives ${count(coming, 'shard')}, has ${Math.floor(100 * has)} % of all${left(n.secondsLeft)}`)
  }
  const going = n.state === 'draining' ? n.replicas : n.leaving
  if (going > 0) work.push(`hands over ${count(going, 'shard')}${left(Math.max(0, ...all.nodes.map((o) => o.secondsLeft ?? 0)))}`)
  else if (n.state === 'draining' && n.health === 'alive') work.push('has no shards left: it may be stopped')
  const repair = n.repair
  if (repair && repair.bytes > 0) work.push(`${showBytes(repair.bytes)} to come from other nodes${left(repair.secondsLeft)}`)
  if (repair && repair.gaps > 0) work.push(`repairs ${count(repair.gaps, 'gap')} of ${showSpan(Math.max(repair.days * 86400e3, 60e3), 2)}${left(repair.secondsLeft)}`)
  if (work.length === 0 && n.health === 'alive' && n.gaps?.length) work.push('checks for missing samples')
  return work
}

/** aheadOf is how many seconds a clock is ahead of what most say. */
export function aheadOf(n: Node, all: Node[]): number | undefined {
  const offsets = all.flatMap((o) => (o.clock ? [o.clock.offset] : [])).sort((a, b) => a - b)
  return n.clock && n.clock.offset - offsets[(offsets.length - 1) >> 1]!
}

const fails = (all: Needs[]) => {
  const write = all.some((n) => n.neededToWrite)
  const read = all.some((n) => n.neededToRead)
  return write && read ? 'writes and queries' : write ? 'writes' : read ? 'queries' : ''
}

/** meaning says in a sentence what the placement of the shards is worth now. */
export function meaning(s: Nodes): string {
  if (s.waits) return `This node is not ready: ${s.waits}.`
  if (!s.cluster) return 'This node is by itself: its disk has the only copy of its samples.'
  if (!s.regionId) return 'This node waits for its place in the cluster.'
  const lost = [s.unwritable && `${s.unwritable} can't be written`, s.unreadable && `${s.unreadable} can't be asked for new samples`].filter(Boolean)
  if (lost.length > 0) return `Of ${s.shards} shards ${lost.join(' and ')}: too few of their replicas live.`
  const holders = s.nodes.filter((n) => n.health === 'alive' && n.replicas > 0)
  const most = Math.min(s.replicationFactor, s.nodes.filter((n) => n.state === 'active').length)
  const has = s.thin ? `${s.thin} of ${s.shards} shards have fewer than ${count(most, 'replica')}` : `Each shard has ${count(most, 'replica')}`
  const needed = holders.filter((n) => fails([n]))
  if (needed.length > 0) {
    const which = needed.length === holders.length ? 'no node may be lost now' : `${needed.map((n) => n.name).join(' or ')} must not be lost now`
    return `${has}: ${which}, or ${fails(needed)} fail.`
  }
  const zones = (s.zones ?? []).filter((z) => fails([z]))
  const may = `any one node${s.zones && zones.length === 0 ? ' or zone' : ''} may be lost now without losing writes or queries`
  return `${has}: ${may}${zones.length > 0 ? `, but without zone ${zones.map((z) => z.name || '(none)').join(' or ')} ${fails(zones)} fail` : ''}.`
}

/** pageOf is the address of a page on another node, if that has told one that a browser can open. */
export function pageOf(n: Node, page: string): string | undefined {
  return n.web && /^https?:\/\//i.test(n.web) ? n.web.replace(/\/*$/, '/') + page : undefined
}
