import { expect, test } from 'vitest'
import { finder, searchable, showLabels } from './words'

const text = searchable(['HighLatency', 'p99 is 3 s on web', 'rate(x{code="500"}[5m]) > 1'], { job: 'node', instance: 'Web-1:9100', team: 'site and search' })

test('all words of a search must be there', () => {
  for (const search of ['', ' ', 'latency', 'LATENCY web', 'web high', 'job=node', 'job=no', 'instance=web-1', 'job="node"', 'job=node latency', 'team="site and search"',
    'team="site', '"site and"', '{job="node",instance="web-1:9100"}', '{job="node", instance="web-1:9100"}', 'code="500"', '> 1', '5m]'])
    expect(finder(search)(text), search).toBe(true)
  for (const search of ['latency db', 'job=web', 'job="no"', 'ob=node', 'job=node instance=db', '{job="node",instance="db"}', '"and site"', 'node=job'])
    expect(finder(search)(text), search).toBe(false)
})

test('a pasted alert may have labels that no row has', () => {
  const has = (label: string) => text.includes('\n' + label + '="')
  expect(finder('{job="node", region="eu"}', has)(text)).toBe(true)
  expect(finder('{job="node", instance="db"}', has)(text)).toBe(false)
  expect(finder('region="eu"', has)(text)).toBe(false)
})

test('labels are written as they are searched', () => {
  const labels = { job: 'node', team: 'site and search', empty: '' }
  expect(showLabels(labels)).toBe('job=node team="site and search" empty=""')
  expect(showLabels(labels, (name) => name !== 'job')).toBe('job=node')
  expect(finder(showLabels(labels))(searchable([], labels))).toBe(true)
})

test.each(['主机 1', 'say "hi", {a}', ', {', 'C:\\temp', 'two\nlines', '<@all>'])('a selector finds the value %j', (value) => {
  const find = finder(`{host=${JSON.stringify(value)},"a b"="c"}`)
  expect(find(searchable([], { host: value, 'a b': 'c' }))).toBe(true)
  expect(find(searchable([], { host: `${value}0`, 'a b': 'c' }))).toBe(false)
  expect(find(searchable([], { host: value, 'a b': 'd' }))).toBe(false)
})
