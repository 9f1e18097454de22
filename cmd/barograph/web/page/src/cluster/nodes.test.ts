import { expect, test } from 'vitest'
import { aheadOf, byZone, diskOf, meaning, memoryOf, type Node, type Nodes, ordered, pageOf, stateOf, totalUsage, workOf } from './nodes'

const node = (name: string, more: Partial<Node> = {}): Node => ({
  id: 'id-' + name, name, zone: '', software: '1', health: 'alive', since: '', state: 'active', replicas: 10, filling: 0, waiting: 0, leaving: 0, ...more,
})
const nodes = (list: Node[], more: Partial<Nodes> = {}): Nodes => ({
  cluster: 'c', regionId: 'r', self: 'id-a', leader: 'id-a', shards: 10, replicationFactor: 3, nodes: list, moving: 0, waiting: 0, thin: 0, unwritable: 0, unreadable: 0, ...more,
})

test('what is broken comes first', () => {
  const list = [node('gone', { health: 'left', state: 'outside' }), node('n10'), node('n2'), node('d', { state: 'draining' }), node('x', { health: 'dead' })]
  expect(ordered(list).map((n) => n.name)).toEqual(['x', 'd', 'n2', 'n10', 'gone'])
  expect(stateOf(node('a', { health: 'dead', state: 'lost' })).text).toBe('dead, replaced')
  expect(stateOf(node('a', { health: 'dead', state: 'outside' }))).toEqual({ text: 'removed', rank: 5 })
  expect(stateOf(node('a', { health: 'left' })).text).toBe('stopped')
  expect(stateOf(node('a', { state: 'draining', replicas: 0 })).text).toBe('drained')
})

test('work says what is left', () => {
  const to = node('a', { filling: 4, waiting: 4, copy: { daysDone: 1, daysLeft: 1 }, secondsLeft: 90 })
  const from = node('b', { state: 'draining', replicas: 8, leaving: 8 })
  const all = nodes([to, from])
  expect(workOf(to, all)).toEqual(['Receiving 8 shards, 57% complete, about 1m30s left'])
  expect(workOf(from, all)).toEqual(['Handing over 8 shards, about 1m30s left'])
  expect(workOf(from, nodes([from]))).toEqual(['No other node can take its shards'])
  expect(workOf(node('c', { state: 'draining', replicas: 0 }), all)).toEqual(['No shards left: safe to stop'])
  expect(workOf(node('c', { repair: { gaps: 1, days: 1.5, bytes: 2048 } }), all)).toEqual(['Fetching 2 KiB from other nodes', 'Repairing 1 gap of 1d12h'])
  expect(workOf(node('c', { health: 'dead', repair: { gaps: 1, days: 1, bytes: 84 } }), all)).toEqual([])
  expect(workOf(node('old', { gaps: [{ from: null, to: null }] }), all)).toEqual(['Checking for missing samples'])
})

test('a wrong clock is measured by the others, also when it is the own one', () => {
  const list = [node('a', { clock: { offset: 0, wrong: true } }), node('b', { clock: { offset: -60 } }), node('c', { clock: { offset: -60 } }), node('old')]
  expect(list.map((n) => aheadOf(n, list))).toEqual([60, 0, 0, undefined])
})

test('one sentence says what may be lost', () => {
  const needed = { neededToWrite: true, neededToRead: true }
  const three = [node('a'), node('b'), node('c')]
  const says = (list: Node[], more: Partial<Nodes> = {}) => Object.values(meaning(nodes(list, more))).join(': ')
  expect(says(three)).toBe('good: Each shard has 3 replicas. Any one node can stop without interrupting writes or queries.')
  expect(says(three, { zones: [{ name: 'x' }, { name: 'y' }] })).toContain('Any one node or zone can stop')
  expect(says(three, { zones: [{ name: 'x', neededToWrite: true }, { name: 'y' }] })).toContain('queries, but writes will fail without zone x.')
  expect(says([node('a', { health: 'dead' }), node('b', needed), node('c', needed)], { thin: 10 })).toBe(
    'warn: 10 of 10 shards have fewer than 3 replicas. If any node stops now, writes and queries will fail.',
  )
  expect(says([node('a'), node('b', { neededToWrite: true }), node('c')])).toContain('If b stops now, writes will fail.')
  expect(says(three, { unwritable: 4, unreadable: 4 })).toBe(
    'bad: Of 10 shards, 4 cannot accept writes and 4 cannot serve recent samples, because too few of their replicas are alive.',
  )
  expect(says([node('a')], { cluster: '', regionId: '' })).toContain('standalone')
  expect(says([], { waits: 'waiting for 2 more nodes' })).toBe('warn: This node is not ready: waiting for 2 more nodes.')
})

test('a zone with a dead node comes first', () => {
  const list = [node('a', { zone: 'z10' }), node('b', { zone: 'z2' }), node('c', { zone: 'z3' }), node('d', { zone: 'z3', health: 'dead' })]
  expect(byZone(list).map((z) => `${z.name}: ${z.nodes.map((n) => n.name)}`)).toEqual(['z3: d,c', 'z2: b', 'z10: a'])
})

test('usage is summed over live nodes', () => {
  const disk = { free: 30, total: 100 }
  const list = [node('a', { disk, memory: { used: 1, limit: 4 } }), node('b', { disk, memory: { used: 2, limit: 0 } }), node('c', { disk, health: 'dead' }), node('old')]
  expect(totalUsage(list, diskOf)).toEqual({ used: 140, total: 200 })
  expect(totalUsage(list, memoryOf)).toEqual({ used: 3, total: 0 })
  expect(totalUsage([node('old')], diskOf)).toBeUndefined()
})

test('only addresses of the web become links', () => {
  expect(pageOf(node('a', { web: 'https://a:1/x' }), 'cluster')).toBe('https://a:1/x/cluster')
  expect(pageOf(node('a', { web: 'http://a:1/' }), 'cluster')).toBe('http://a:1/cluster')
  expect(pageOf(node('a', { web: 'javascript:alert(1)//' }), 'cluster')).toBeUndefined()
  expect(pageOf(node('a'), 'cluster')).toBeUndefined()
})
