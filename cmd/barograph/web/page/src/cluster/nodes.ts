import { showBytes } from '../status/bytes'
import { plural } from '../status/plural'
import { showSpan } from '../app/time'
import type { Tone } from '../ui/marks'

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

/** OtherSite is a site that barograph.follow names. */
export interface OtherSite {
  name?: string
  url: string
  primary: boolean
  drill?: boolean
  /** It runs with mode: active. */
  active?: boolean
  /** Its notifications are disabled. */
  silent?: boolean
  /** It reads this site. */
  reaches?: boolean
}

/** Active describes one of two active sites. */
export interface Active {
  /** This site sends notifications without waiting for the other one. */
  notifies: boolean
  /** Its notifications are disabled. */
  silent?: boolean
  otherDown?: { stalled?: boolean; error?: string }
  /** It has samples to copy from the other site. */
  unfilled?: boolean
  /** It shares nothing until its upgrade is finalized. */
}

/** Following is how a standby or an active site sees its role and its progress. */
export interface Following {
  region: string
  follows?: string[]
  /** It has the primary's samples up to this time. */
  until?: string
  /** The length of the history that it still has to copy. */
  owedSeconds: number
  promoted?: string
  /** The step of a switch that is under way. */
  phase?: string
  primaryDown?: { stalled?: boolean }
  /** The other sites that respond. */
  sites?: OtherSite[]
  /** Set on an active site, which is the secondary unless it is promoted. */
  active?: Active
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
  /** The oldest release that can run on the data, and whether that is the one of this node. */
  upgrade?: { version: string; finalized: boolean }
  nodes: Node[]
  moving: number
  waiting: number
  thin: number
  unwritable: number
  unreadable: number
  zones?: (Needs & { name: string })[]
  /** Set on a standby, on a former one, which has been promoted, and on an active site. */
  copy?: Following
}

/** State is how a node is, in a word; the lowest rank is to be seen first. */
export interface State {
  text: string
  tone?: Tone
  rank: number
}

export function stateOf(n: Node): State {
  if (n.health !== 'alive' && n.health !== 'suspect') {
    if (n.state === 'outside') return { text: 'removed', rank: 5 }
    const word = n.health === 'left' ? 'stopped' : n.health === 'unknown' ? 'never seen' : 'dead'
    return { text: n.state === 'lost' ? word + ', replaced' : word, tone: 'bad', rank: 0 }
  }
  if (n.incompatible) return { text: 'incompatible', tone: 'bad', rank: 1 }
  if (n.state === 'draining') return n.replicas > 0 ? { text: 'draining', tone: 'warn', rank: 2 } : { text: 'drained', tone: 'warn', rank: 2 }
  if (n.state === 'outside') return { text: 'not joined', tone: 'warn', rank: 3 }
  return { text: 'alive', tone: 'good', rank: 4 }
}

/** ordered puts first what somebody has to see. */
export function ordered(nodes: Node[]): Node[] {
  return [...nodes].sort((a, b) => stateOf(a).rank - stateOf(b).rank || a.name.localeCompare(b.name, 'en', { numeric: true }) || (a.id < b.id ? -1 : 1))
}

const left = (seconds?: number) => (seconds ? `, about ${showSpan(seconds * 1000, 2)} left` : '')

/** workOf says what a node is busy with, and how much of it is left. */
export function workOf(n: Node, all: Nodes): string[] {
  const work: string[] = []
  const coming = n.filling + n.waiting
  if (coming > 0) {
    const { daysDone = 0, daysLeft = 0 } = n.copy ?? {}
    const copied = daysDone + daysLeft > 0 ? (n.filling * daysDone) / (daysDone + daysLeft) : 0
    const has = (n.replicas - n.filling + copied) / (n.replicas + n.waiting)
    work.push(`Receiving ${plural(coming, 'shard')}, ${Math.floor(100 * has)}% complete${left(n.secondsLeft)}`)
  }
  const going = n.state === 'draining' ? n.replicas : n.leaving
  const isStuck = n.state === 'draining' && going > 0 && !all.nodes.some((o) => o.state === 'active')
  if (isStuck) work.push('No other node can take its shards')
  else if (going > 0) work.push(`Handing over ${plural(going, 'shard')}${left(Math.max(0, ...all.nodes.map((o) => o.secondsLeft ?? 0)))}`)
  else if (n.state === 'draining' && n.health === 'alive') work.push('No shards left: safe to stop')
  const repair = isLive(n) && n.repair
  if (repair && repair.bytes > 0) work.push(`Fetching ${showBytes(repair.bytes)} from other nodes${left(repair.secondsLeft)}`)
  if (repair && repair.gaps > 0) work.push(`Repairing ${plural(repair.gaps, 'gap')} of ${showSpan(Math.max(repair.days * 86400e3, 60e3), 2)}${left(repair.secondsLeft)}`)
  if (work.length === 0 && n.health === 'alive' && n.gaps?.length) work.push('Checking for missing samples')
  return work
}

/** aheadOf is how many seconds a clock is ahead of what most say. */
export function aheadOf(n: Node, all: Node[]): number | undefined {
  const offsets = all.flatMap((o) => (o.clock ? [o.clock.offset] : [])).sort((a, b) => a - b)
  return n.clock && n.clock.offset - offsets[(offsets.length - 1) >> 1]!
}

/** fails names what would fail without these nodes or zones. */
export const fails = (all: Needs[]) => {
  const write = all.some((n) => n.neededToWrite)
  const read = all.some((n) => n.neededToRead)
  return write && read ? 'writes and queries' : write ? 'writes' : read ? 'queries' : ''
}

/** meaning says in a sentence which failures the cluster can currently tolerate. */
export function meaning(s: Nodes): { text: string; tone: Tone } {
  if (s.waits) return { tone: 'warn', text: `This node is not ready: ${s.waits}.` }
  if (!s.cluster) return { tone: 'info', text: 'This is a standalone node. Its samples are not replicated to other nodes.' }
  if (!s.regionId) return { tone: 'warn', text: 'This node is waiting to join the cluster.' }
  const lost = [s.unwritable && `${s.unwritable} cannot accept writes`, s.unreadable && `${s.unreadable} cannot serve recent samples`].filter(Boolean)
  if (lost.length > 0) return { tone: 'bad', text: `Of ${s.shards} shards, ${lost.join(' and ')}, because too few of their replicas are alive.` }
  const holders = s.nodes.filter((n) => n.health === 'alive' && n.replicas > 0)
  const most = Math.min(s.replicationFactor, s.nodes.filter((n) => n.state !== 'outside').length)
  const has = s.thin ? `${s.thin} of ${s.shards} shards have fewer than ${plural(most, 'replica')}` : `Each shard has ${plural(most, 'replica')}`
  const needed = holders.filter((n) => fails([n]))
  if (needed.length > 0) {
    const which = needed.length === holders.length ? 'any node' : needed.map((n) => n.name).join(' or ')
    return { tone: 'warn', text: `${has}. If ${which} stops now, ${fails(needed)} will fail.` }
  }
  const zones = (s.zones ?? []).filter((z) => fails([z]))
  const safe = `Any one node${s.zones && zones.length === 0 ? ' or zone' : ''} can stop without interrupting writes or queries`
  const but = zones.length > 0 ? `, but ${fails(zones)} will fail without zone ${zones.map((z) => z.name || '(none)').join(' or ')}` : ''
  return { tone: s.thin ? 'warn' : 'good', text: `${has}. ${safe}${but}.` }
}

/** isLive reports whether a node is running. */
export const isLive = (n: Node): boolean => n.health === 'alive' || n.health === 'suspect'

/** members leaves out the nodes that have been removed. */
export const members = (nodes: Node[]): Node[] => nodes.filter((n) => isLive(n) || n.state !== 'outside')

/** byZone groups nodes. Zones with dead or draining nodes come first, and so do those nodes within their zone. */
export function byZone(nodes: Node[]): { name: string; nodes: Node[] }[] {
  const zones = new Map<string, Node[]>()
  for (const n of ordered(nodes)) zones.set(n.zone, [...(zones.get(n.zone) ?? []), n])
  const rank = (list: Node[]) => Math.min(...list.map((n) => stateOf(n).rank))
  return [...zones]
    .map(([name, nodes]) => ({ name, nodes }))
    .sort((a, b) => rank(a.nodes) - rank(b.nodes) || a.name.localeCompare(b.name, 'en', { numeric: true }))
}

/** Usage is the amount of disk space or memory in use, in bytes. The total is 0 if there is no limit. */
export interface Usage {
  used: number
  total: number
}

export const diskOf = ({ disk }: Node): Usage | undefined => disk && { used: disk.total - disk.free, total: disk.total }
export const memoryOf = ({ memory }: Node): Usage | undefined => memory && { used: memory.used, total: memory.limit }

/** totalUsage adds up the live nodes. If one of them has no limit, the sum has none. */
export function totalUsage(nodes: Node[], of: (n: Node) => Usage | undefined): Usage | undefined {
  const all = nodes.filter(isLive).flatMap((n) => of(n) ?? [])
  if (all.length === 0) return undefined
  return { used: all.reduce((sum, u) => sum + u.used, 0), total: all.every((u) => u.total) ? all.reduce((sum, u) => sum + u.total, 0) : 0 }
}

/** pageOf is the address of a page on another node, if that has told one that a browser can open. */
export function pageOf(n: Node, page: string): string | undefined {
  return n.web && /^https?:\/\//i.test(n.web) ? n.web.replace(/\/*$/, '/') + page : undefined
}
