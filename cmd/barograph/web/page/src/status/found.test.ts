import { expect, test } from 'vitest'
import { found, has } from './found'

const yaml = `global:
  scrape_interval: 15s
  external_labels:
    site: a
scrape_configs:
- job_name: one
  static_configs:
  - targets:
    - localhost:1
- job_name: two
  scrape_interval: 1m
`

test('a line is shown with what it is part of and what is part of it', () => {
  const text = (search: string) => found(yaml, search).map((l) => (l.hit ? '*' : '') + l.line)
  expect(text('scrape_interval')).toEqual(['global:', '*  scrape_interval: 15s', 'scrape_configs:', '- job_name: two', '*  scrape_interval: 1m'])
  expect(text('external')).toEqual(['global:', '*  external_labels:', '    site: a'])
  expect(text('nothing')).toEqual([])
  expect(text(' ').join('\n')).toBe(yaml)
})

test('a search is for words in any order', () => {
  expect(has('--storage.path /data', 'DATA storage')).toBe(true)
  expect(has('--storage.path', 'data storage')).toBe(false)
})
