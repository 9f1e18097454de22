import { h, render } from 'preact'
import { expect, test, vi } from 'vitest'
import { escape, escapeRendered } from './escape'

test('characters that reorder text or are invisible are escaped', () => {
  expect(escape('a\u202eb\u2066c\u200b\u2028\x1b[31m\x7f\x9b')).toBe('a\\u202eb\\u2066c\\u200b\\u2028\\x1b[31m\\u007f\\u009b')
  for (const text of ['', 'Zürich 東京 שלום', 'a\r\n\tb', '👩\u200d💻', '🏴\u{e0067}\u{e007f}', 'C:\\temp']) expect(escape(text)).toBe(text)
})

test('rendered text and tooltips are escaped, and links are not', () => {
  const shown: string[] = []
  const node = () => ({ childNodes: [], insertBefore: () => {}, setAttribute: (name: string, value: string) => shown.push(name + '=' + value) })
  const document = { createElementNS: () => ({ ...node(), ownerDocument: document }), createTextNode: (text: string) => (shown.push(text), node()) }
  vi.stubGlobal('document', document)
  escapeRendered()
  const Text = () => 'c\u202e'
  render(h('a', { title: 't\u202e', href: 'h\u202e' }, 'b\u202e', h(Text, {})), document.createElementNS() as unknown as HTMLElement)
  vi.unstubAllGlobals()
  expect(shown.sort()).toEqual(['b\\u202e', 'c\\u202e', 'href=h\u202e', 'title=t\\u202e'])
})
