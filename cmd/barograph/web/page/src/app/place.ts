import { useEffect, useState } from 'preact/hooks'

// All addresses of the page lie one level below the node's root, whatever prefix stands before it. So a relative address is right on each of them.
const root = new URL('.', location.href)

/** Place is what the address bar says: a page's name and its parameters. */
export interface Place {
  page: string
  params: URLSearchParams
}

const read = (): Place => ({ page: location.pathname.slice(root.pathname.length), params: new URLSearchParams(location.search) })

let place = read()
const readers = new Set<(p: Place) => void>()

function moved() {
  place = read()
  for (const tell of readers) tell(place)
}

addEventListener('popstate', moved)

/** hrefTo is the address of a page, for links. */
export function hrefTo(page: string, params?: URLSearchParams | Record<string, string>): string {
  const query = new URLSearchParams(params).toString()
  return (page || '.') + (query && '?' + query)
}

/** go shows a page. With replace the browser's way back skips the present one. */
export function go(page: string, params?: URLSearchParams | Record<string, string>, replace = false) {
  const href = new URL(hrefTo(page, params), root).href
  if (href === location.href) return
  history[replace ? 'replaceState' : 'pushState'](null, '', href)
  moved()
}

/** usePlace is the present place. */
export function usePlace(): Place {
  const [now, set] = useState(place)
  useEffect(() => {
    readers.add(set)
    set(place)
    return () => void readers.delete(set)
  }, [])
  return now
}

/** followLinks shows the pages that links lead to without loading everything anew. isPage knows their names. */
export function followLinks(isPage: (name: string) => boolean) {
  addEventListener('click', (e) => {
    const link = (e.target as Element).closest?.('a')
    if (!link || e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey || link.target) return
    const to = new URL(link.href)
    const name = to.pathname.slice(root.pathname.length)
    if (to.origin !== root.origin || !to.pathname.startsWith(root.pathname) || !isPage(name)) return
    e.preventDefault()
    go(name, to.searchParams)
    scrollTo(0, 0)
  })
}
