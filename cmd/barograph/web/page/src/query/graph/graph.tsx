import { useEffect, useState } from 'preact/hooks'
import { Figure } from '../../chart/figure'
import type { Dot, Sheet } from '../../chart/sheet'
import { Icon } from '../../ui/icon'
import type { Exemplar } from '../answer'
import { hasDot } from './exemplars'
import { Picked } from './picked'
import { useZoom } from './zoom'

export type { Limit } from './sheet'

interface GraphProps {
  sheet: Sheet
  /** The range of the query, in milliseconds. */
  start: number
  end: number
  exemplars?: Exemplar[]
  /** The key of the series that is pointed at, here or in the table. */
  marked?: string
  onMark(key?: string): void
  onRange(start: number, end: number): void
}

/** Graph is the figure of the query page. It remembers the way back from a zoom, and lists the exemplars that were clicked. */
export function Graph({ sheet, start, end, exemplars, marked, onMark, onRange }: GraphProps) {
  const [picked, pick] = useState<Dot[]>([])
  const { zoomed, zoom, back } = useZoom(start, end, sheet.step, onRange)
  // What somebody is copying stays when the page refreshes, and goes with another query.
  useEffect(() => pick((old) => (old.length ? old.filter((d) => hasDot(exemplars ?? [], d)) : old)), [exemplars])
  const label = `Graph of ${sheet.heat ? 'a heatmap' : `${sheet.traces.length} series`}`
  return (
    <div class="graph">
      <Figure sheet={sheet} label={label} marked={marked} onMark={onMark} onRange={zoom} onBack={back} onPick={pick} />
      {zoomed && (
        <button type="button" class="graph-back small" onClick={back} title="Return to the previous range (double-click or Backspace)">
          <Icon name="zoomOut" />
          Back
        </button>
      )}
      {picked.length > 0 && <Picked dots={picked} unit={sheet.left.unit} onClose={() => pick([])} />}
    </div>
  )
}
