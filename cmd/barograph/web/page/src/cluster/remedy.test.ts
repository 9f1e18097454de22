/// <reference types="vite/client" />
import { expect, test } from 'vitest'
import pagesSource from '../pages.ts?raw'
import { remedyParts } from './remedy'

test('only the titles of pages become links', () => {
  expect(remedyParts('Rules fail. See the Rules page and the Running queries page.')).toEqual([
    { text: 'Rules fail. See the ' },
    { text: 'Rules', page: 'rules' },
    { text: ' page and the ' },
    { text: 'Running queries', page: 'queries' },
    { text: ' page.' },
  ])
  expect(remedyParts('See its own Problems page.')).toEqual([{ text: 'See its own Problems page.' }])
})

// The list of pages is read as text, because the views that it imports need a browser.
test('each page that the nodes name in a remedy links to the tab with that title', () => {
  const tabs = new Map([...pagesSource.matchAll(/names: \['([^']+)'[^\]]*\],\s*title: '([^']+)'/g)].map(([, path, title]) => [title, path]))
  const sources = import.meta.glob<string>(['../../../../problems/*.go', '!**/*_test.go'], {
    query: '?raw',
    import: 'default',
    eager: true,
  })
  const code = Object.values(sources)
    .join('\n')
    .replace(/^\s*\/\/.*/gm, '')
  const mentions = [...code.matchAll(/\b[Tt]he (\w+(?: \w+)?) page\b/g)]
  expect(mentions.length).toBeGreaterThan(5)
  for (const [mention, title] of mentions) {
    expect(tabs.has(title), mention).toBe(true)
    expect(remedyParts(mention)[1], mention).toEqual({ text: title, page: tabs.get(title) })
  }
})
