import type { ComponentChildren } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { Card, EmptyState } from '../ui/card'
import './narrow.css'
import { Search } from './parts'
import { go, usePlace } from './place'
import { finder } from './words'

/** Listed is a row that can be searched for. */
export interface Listed {
  /** As searchable of words.ts makes it. */
  text: string
  /** The code of one of the states. */
  state: string
}

/** sameText is for lists of such rows: times that pass are not in the text. */
export const sameText = (a: Listed, b: Listed) => a.text === b.text && a.state === b.state

/** State is one of those that rows can be in. */
export interface State {
  /** As links have it. */
  code: string
  title: string
  /** The colour of its dot: good, warn or bad. */
  tone?: string
  /** It is named only if there are such rows. */
  rare?: boolean
}

interface Props<T> {
  label: string
  items: T[]
  /** The worst first. */
  states: State[]
  /** Name of the states' parameter in links, as Prometheus has it. */
  param: string
  /** Other choices beside the search. */
  more?: ComponentChildren
  children: (found: T[], search: string) => ComponentChildren
}

const pause = 300 // ms without a key after which a search is written into the link: browsers refuse to do that for each key

/** useSearch is the search of the link, which follows what is typed. */
export function useSearch(): [string, (v: string) => void] {
  const place = usePlace()
  const linked = place.params.get('search') ?? ''
  const [typed, type] = useState(linked)
  const written = useRef(linked)
  useEffect(() => {
    if (linked === written.current) return
    written.current = linked
    type(linked)
  }, [linked])
  useEffect(() => {
    if (typed === written.current) return
    const timer = setTimeout(() => {
      written.current = typed
      changeLink({ search: typed ? [typed] : [] })
    }, pause)
    return () => clearTimeout(timer)
  }, [typed])
  return [typed, type]
}

/** changeLink gives parameters of the present page other values. */
export function changeLink(values: Record<string, string[]>) {
  const url = new URL(location.href)
  for (const [name, all] of Object.entries(values)) {
    url.searchParams.delete(name)
    for (const v of all) url.searchParams.append(name, v)
  }
  go(url.pathname.slice(url.pathname.lastIndexOf('/') + 1), url.searchParams, true)
}

/** Narrow is the card of a list. Its toolbar has a search over all that the rows show, and a filter for each state with the number of matches. */
export function Narrow<T extends Listed>({ label, items, states, param, more, children }: Props<T>) {
  const [search, setSearch] = useSearch()
  const { params } = usePlace()
  const linked = [...params.getAll(param), ...params.getAll('filter')].join()
  const chosen = states.filter((s) => linked.split(',').includes(s.code)).map((s) => s.code)
  const matching = useMemo(() => {
    const find = finder(search, (label) => items.some((v) => v.text.includes('\n' + label + '="')))
    return items.filter((v) => find(v.text))
  }, [items, search])
  const counts = useMemo(() => {
    const all: Record<string, number> = {}
    for (const v of matching) all[v.state] = (all[v.state] ?? 0) + 1
    return all
  }, [matching])
  const found = useMemo(() => (chosen.length ? matching.filter((v) => chosen.includes(v.state)) : matching), [matching, chosen.join()])
  const toggle = (code: string) => changeLink({ filter: [], [param]: chosen.includes(code) ? chosen.filter((c) => c !== code) : [...chosen, code] })
  return (
    <Card>
      <div class="row narrow">
        <Search label={label} value={search} onChange={setSearch} />
        <fieldset class="narrow-states" aria-label="Filter by state">
          {states.map(
            ({ code, title, tone, rare }) =>
              (!rare || counts[code] || chosen.includes(code)) && (
                <button key={code} type="button" aria-pressed={chosen.includes(code)} title="Filter by this state" class={counts[code] ? undefined : 'dim'} data-tone={counts[code] ? tone : undefined} onClick={() => toggle(code)}>
                  {counts[code] ?? 0} {title}
                </button>
              ),
          )}
        </fieldset>
        {more}
      </div>
      {children(found, search)}
    </Card>
  )
}

/** NoMatch stands in for a list whose rows are all filtered out. param is that of Narrow, and more names the parameters of other filters. */
export function NoMatch({ title, param, more = [] }: { title: string; param: string; more?: string[] }) {
  return (
    <EmptyState icon="search" title={title}>
      <p>Search for any text, or for labels such as job=node.</p>
      <button type="button" onClick={() => changeLink(Object.fromEntries(['search', 'filter', param, ...more].map((name) => [name, []])))}>
        Clear filters
      </button>
    </EmptyState>
  )
}
