import { expect, test } from 'vitest'
import { aheadOf, meaning, type Node, type Nodes, ordered, pageOf, stateOf, workOf } from './nodes'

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
  expect(stateOf(node('a', { health: 'dead', state: 'outside' }))).toMatchObject({ text: 'gone', kind: 'dim' })
  expect(stateOf(node('a', { health: 'left' })).text).toBe('stopped')
  expect(stateOf(node('a', { state: 'draining', replicas: 0 })).text).toBe('drained')
})

test('work says what is left', () => {
  const to = node('a', { filling: 4, waiting: 4, copy: { daysDone: 1, daysLeft: 1 }, secondsLeft: 90 })
  const from = node('b', { state: 'draining', replicas: 8, leaving: 8 })
  const all = nodes([to, from])
  expect(workOf(to, all)).toEqual(['receives 8 shards, has 57 % of all, about 1m30s left'])
  expect(workOf(from, all)).toEqual(['hands over 8 shards, about 1m30s left'])
  expect(workOf(node('c', { state: 'draining', replicas: 0 }), all)).toEqual(['has no shards left: it may be stopped'])
  expect(workOf(node('c', { repair: { gaps: 1, days: 1.5, bytes: 2048 } }), all)).toEqual(['2.0 KiB to come from other nodes', 'repairs 1 gap of 1d12h'])
  expect(workOf(node('old', { gaps: [{ from: null, to: null }] }), all)).toEqual(['checks for missing samples'])
})

test('a wrong clock is measured by the others, also when it is the own one', () => {
  const list = [node('a', { clock: { offset: 0, wrong: true } }), node('b', { clock: { offset: -60 } }), node('c', { clock: { offset: -60 } }), node('old')]
  expect(list.map((n) => aheadOf(n, list))).toEqual([60, 0, 0, undefined])
})

test('one sentence says what may be lost', () => {
  const needed = { neededToWrite: true, neededToRead: true }
  const three = [node('a'), node('b'), node('c')]
  expect(meaning(nodes(three))).toBe('Each shard has 3 replicas: any one node may be lost now without losing writes or queries.')
  expect(meaning(nodes(three, { zones: [{ name: 'x' }, { name: 'y' }] }))).toContain('any one node or zone may be lost now')
  expect(meaning(nodes(three, { zones: [{ name: 'x', neededToWrite: true }, { name: 'y' }] }))).toContain('queries, but without zone x writes fail.')
  expect(meaning(nodes([node('a', { health: 'dead' }), node('b', needed), node('c', needed)], { thin: 10 }))).toBe(
    '10 of 10 shards have fewer than 3 replicas: no node may be lost now, or writes and queries fail.',
  )
  expect(meaning(nodes([node('a'), node('b', { neededToWrite: true }), node('c')]))).toContain('b must not be lost now, or writes fail.')
  expect(meaning(nodes(three, { unwritable: 4, unreadable: 4 }))).toBe("Of 10 shards 4 can't be written and 4 can't be asked for new samples: too few of their replicas live.")
  expect(meaning(nodes([node('a')], { cluster: '', regionId: '' }))).toContain('by itself')
  expect(meaning(nodes([], { waits: 'waiting for 2 more nodes' }))).toBe('This node is not ready: waiting for 2 more nodes.')
})

test('only addresses of the web become links', () => {
  expect(pageOf(node('a', { web: 'https://a:1/x' }), 'cluster')).toBe('https://a:1/x/cluster')
  expect(pageOf(node('a', { web: 'http://a:1/' }), 'cluster')).toBe('http://a:1/cluster')
  expect(pageOf(node('a', { web: 'javascript:alert(1)//' }), 'cluster')).toBeUndefined()
  expect(pageOf(node('a'), 'cluster')).toBeUndefined()
})
