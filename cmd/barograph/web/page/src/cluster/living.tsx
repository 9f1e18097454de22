import { useEffect } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { usePlace } from '../app/place'
import { ifAllowed } from '../app/user'
import { type Nodes, pageOf } from './nodes'

/** latest is what the page's node has said last, to whichever part of the page. */
let latest: Nodes | undefined

/** useNodes asks for the nodes every so many milliseconds. */
export function useNodes(every: number): Asked<Nodes> {
  const asked = useAsk<Nodes>(ifAllowed('api/v1/status/nodes'), {}, every)
  useEffect(() => {
    latest = asked.data ?? latest
  }, [asked.data]) // Other parts may have a newer answer when this one is drawn again.
  return asked
}

/** Living leads to the same page of nodes that live, for when the page's own node does not answer. They are known from when it did. */
export function Living() {
  const place = usePlace()
  if (!latest) return null
  const { nodes, self } = latest
  const query = place.params.toString()
  const others = nodes.flatMap((n) => {
    const href = n.id !== self && n.health === 'alive' && pageOf(n, place.page + (query && '?' + query))
    return href ? [{ name: n.name, href }] : []
  })
  if (others.length === 0) return null
  return (
    <span class="living">
      Continue on{' '}
      {others.map((o, i) => (
        <span key={o.href}>
          {i > 0 && ', '}
          <a href={o.href}>{o.name}</a>
        </span>
      ))}
      .
    </span>
  )
}
