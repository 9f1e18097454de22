// What the list of targets says about dropped ones. They are many, so they are only requested when somebody may be looking for one.
import type { ComponentChildren } from 'preact'
import { useContext, useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { finder } from '../app/words'
import { Certainty } from '../ui/card'
import { DiscoveredRows, Unlisted } from './discovery'
import { discoveredRows, type Targets, unlisted } from './list'

interface Props {
  search: string
  pool: string
  /** Set if active or invalid targets match. Dropped ones are then only counted. */
  othersMatch: boolean
  /** What to show if no target matches at all. */
  children: ComponentChildren
}

/** Dropped shows the dropped targets that match a search. */
export function Dropped({ search, pool, othersMatch, children }: Props) {
  const asked = useAsk<Targets>('api/v1/targets', { state: 'dropped' }, 30e3)
  const activeCertainty = useContext(Certainty)
  const all = useMemo(() => (asked.last ? discoveredRows(asked.last, pool).filter((r) => r.state === 'dropped') : []), [asked.last, pool])
  const rows = useMemo(() => {
    const find = finder(search)
    return all.filter((r) => find(r.text))
  }, [all, search])
  if (othersMatch && asked.last === undefined && !asked.error) return null

  const href = hrefTo('service-discovery', { search, ...(pool && { pool }), state: 'dropped' })
  const matches = othersMatch ? (
    <p class="notice">
      Relabeling dropped <a href={href}>{rows.length === 1 ? '1 other target that matches' : `${rows.length} other targets that match`}</a>.
    </p>
  ) : (
    <>
      <p class="notice">
        Relabeling dropped these <a href={href}>discovered targets</a>:
      </p>
      <DiscoveredRows label="Dropped targets" rows={rows} />
    </>
  )
  // Only both responses together can tell that there is no such target.
  const nothing = activeCertainty === 'certain' ? children : <Certainty value={activeCertainty}>{children}</Certainty>
  return (
    <Loaded asked={asked}>
      {(targets) => (
        <>
          <Unlisted count={unlisted(targets, pool)} />
          {rows.length ? matches : !othersMatch && nothing}
        </>
      )}
    </Loaded>
  )
}
