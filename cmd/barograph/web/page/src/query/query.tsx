import { useLayoutEffect, useRef } from 'preact/hooks'
import { Remarks } from '../app/parts'
import { go, usePlace } from '../app/place'
import { Setting, useSetting } from '../app/settings'
import { Toggle } from '../ui/controls'
import { Icon } from '../ui/icon'
import { PanelView } from './panel'
import { allSeries, first, type Panel, readPanels, unreadable, writePanels } from './panels'
import './query.css'

/** together moves the time of all expressions that show the same time. */
const together = new Setting('together', true)

/** Query is the page for expressions. Its state is its link, so the browser's way back undoes each change. */
export function Query() {
  const { params } = usePlace()
  const joined = useSetting(together)
  const panels = readPanels(params)
  if (!panels.length) panels.push(first)
  // Panels keep what was typed into them while others come and go.
  const ids = useRef<number[]>([])
  while (ids.current.length < panels.length) ids.current.push(Math.max(-1, ...ids.current) + 1)
  ids.current.length = panels.length

  const show = (all: Panel[]) => go('query', writePanels(all))
  const change = (i: number, changes: Partial<Panel>) => {
    const old = panels[i]!
    const time = 'range' in changes ? { range: changes.range!, end: changes.end } : undefined
    show(panels.map((p, j) => (j === i ? { ...p, ...changes } : time && joined && p.range === old.range && p.end === old.end ? { ...p, ...time } : p)))
  }
  const remove = (i: number) => {
    ids.current.splice(i, 1)
    show(panels.toSpliced(i, 1))
  }
  useLayoutEffect(() => {
    addEventListener('keydown', toEditor)
    return () => removeEventListener('keydown', toEditor)
  }, [])
  return (
    <div class="stack">
      <Remarks warnings={unreadable(params).map((param) => `The link's ${param} is not valid, so the default applies.`)} />
      {panels.map((p, i) => (
        <PanelView key={ids.current[i]} panel={p} focused={!p.expr} onChange={(changes) => change(i, changes)} onRemove={panels.length > 1 ? () => remove(i) : undefined} />
      ))}
      {panels.some((p) => p.expr) && (
        <div class="row">
          <button type="button" onClick={() => show([...panels, { ...panels.at(-1)!, ...allSeries, expr: '', unit: undefined, alert: false }])}>
            <Icon name="plus" />
            Add query
          </button>
          {panels.length > 1 && (
            <Toggle on={joined} onChange={(on) => together.set(on)}>
              Sync time ranges
            </Toggle>
          )}
        </div>
      )}
    </div>
  )
}

/** toEditor has the key / lead to the first expression, as it leads to the search of other pages. */
function toEditor(e: KeyboardEvent) {
  const at = e.target as HTMLElement
  if (e.key !== '/' || e.ctrlKey || e.metaKey || e.altKey || at.shadowRoot || /^(INPUT|TEXTAREA|SELECT)$/.test(at.tagName)) return
  e.preventDefault()
  document.querySelector('.query-editor')?.shadowRoot?.querySelector<HTMLElement>('.cm-content, textarea')?.focus()
}
