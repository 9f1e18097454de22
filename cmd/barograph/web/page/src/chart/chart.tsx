import { useMemo, useState } from 'preact/hooks'
import { type Choice, chosen, initialChoice } from './choice'
import { Figure } from './figure'
import { type ChartLine, type ChartThreshold, type LineStyle, layOut, styled } from './layout'
import { Legend, type LegendOptions } from './legend'
import { stepsOf } from './lines'
import type { Shade } from './sheet'

export type { ChartLine, ChartThreshold, LegendOptions, LineStyle, Shade }

/** ChartProps include the default style of the lines. */
export interface ChartProps extends LineStyle {
  /** Names the chart for screen readers. */
  label?: string
  /** The parameters of the range query, in milliseconds. */
  start: number
  end: number
  step: number
  /** The chart is drawn again whenever this is another array, so memoize it. */
  lines: ChartLine[]
  thresholds?: ChartThreshold[]
  shades?: Shade[]
  legend?: LegendOptions
  /** Receives the time range that the user has dragged over, in milliseconds. */
  onRange?(start: number, end: number): void
}

/** Chart is a time series graph with its legend. It fills its parent, which must have a height. */
export function Chart({ label, start, end, step, lines, thresholds = [], shades = [], legend = {}, onRange, ...defaults }: ChartProps) {
  const [wanted, choose] = useState<Choice>()
  const [marked, mark] = useState<string>()
  const times = useMemo(() => stepsOf(start, end, step), [start, end, step])
  const all = useMemo(() => styled(lines, defaults, times, step), [lines, times, JSON.stringify(defaults)])
  const initial = useMemo(() => initialChoice(all), [all])
  // The lines that were chosen may be gone from newer data.
  const choice = wanted && all.some((l) => chosen(wanted, l.key)) ? wanted : initial
  const sheet = useMemo(
    () => layOut({ times, step, lines: all.filter((l) => chosen(choice, l.key)), defaults, thresholds, shades }),
    [all, choice, JSON.stringify([thresholds, shades])],
  )
  return (
    <div class="chart">
      <div class="chart-layout" data-legend={legend.placement}>
        <Figure
          sheet={sheet}
          label={`${label ? `${label}: graph` : 'Graph'} of ${sheet.traces.length} series`}
          marked={marked}
          onMark={mark}
          onRange={onRange}
        />
        {legend.mode !== 'hidden' && all.length > 0 && (
          <Legend {...legend} lines={all} choice={choice} initial={initial} marked={marked} onChoose={choose} onMark={mark} />
        )}
      </div>
    </div>
  )
}
