// The panels that have a row for each series: heatmaps and state timelines.
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { Figure } from '../chart/figure'
import { stepsOf } from '../chart/lines'
import type { Heat, Sheet } from '../chart/sheet'
import { Swatch } from '../chart/tooltip'
import { format } from '../units/units'
import type { BodyProps } from './body'
import { heatOf, timelineOf } from './heat'
import { at, text } from './json'
import { seriesOf, visible } from './series'

function Rows({ heat, label, panel, plan, onZoom, children }: BodyProps & { heat: Heat; label: string; children: ComponentChildren }) {
  const sheet = useMemo((): Sheet => {
    const left: Sheet['left'] = { range: [0, heat.rows.length], unit: text(at(panel.options, 'yAxis.unit')) }
    return { times: stepsOf(plan.start, plan.end, plan.step), step: plan.step, heat, left, traces: [], thresholds: [], shades: [] }
  }, [heat])
  return (
    <div class="chart">
      <div class="chart-layout">
        <Figure
          sheet={sheet}
          label={label}
          onMark={() => {}}
          onRange={(start, end) => onZoom({ range: Math.max(1000, end - start), end })}
        />
        <div class="dash-scale">{children}</div>
      </div>
    </div>
  )
}

export function Heatmap(props: BodyProps) {
  const heat = useMemo(() => heatOf(visible(seriesOf(props.frames)), props.panel.options, props.plan), [props.frames])
  return (
    <Rows {...props} heat={heat} label={`${props.title}: heatmap`}>
      <span class="dim">0</span>
      <i />
      <span class="dim">{format(heat.most, heat.unit)}</span>
    </Rows>
  )
}

// Beyond this many states, values are no longer told apart by their colour, and the legend is left out.
const maxListed = 20

export function Timeline(props: BodyProps) {
  const { frames, panel, plan, title } = props
  const heat = useMemo(() => timelineOf(visible(seriesOf(frames, ['number', 'string'])), panel.options, plan), [frames])
  const { states = [] } = heat
  return (
    <Rows {...props} heat={heat} label={`${title}: state timeline of ${heat.rows.length} series`}>
      {states.length <= maxListed &&
        states.map(({ text, colour }) => (
          <span key={text + colour}>
            <Swatch colour={colour} /> {text}
          </span>
        ))}
    </Rows>
  )
}
