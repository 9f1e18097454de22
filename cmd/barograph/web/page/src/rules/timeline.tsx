import { useState } from 'preact/hooks'
import { changeLink } from '../app/narrow'
import { usePlace } from '../app/place'
import { utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { Card } from '../ui/card'
import { Chips } from '../ui/marks'
import type { Margins } from './condition'
import { bars, type Lane, nearest, type Report, type Span, ticks, units } from './history'

/** lasted writes a duration in seconds with two units at most. */
export const lasted = (seconds: number) => showSpan(Math.round(seconds) * 1000, 2)

export const laneLabels = ({ labels }: Lane) => (labels.length ? <Chips labels={labels} /> : <span class="dim">No other labels</span>)

interface Props {
  report: Report
  lanes: Lane[]
  common: [string, string][]
  note: string
  /** The margins of the graph above, with whose time axis the lanes are aligned. */
  margins: Margins
  /** Returns the link to the graph around a span. */
  graph(span: Span): string
}

// The number of alerts that are shown at first, and that each click adds.
const [firstLanes, moreLanes] = [12, 100]

const zoneOffset = (t: number) => (utc.get() ? 0 : -60 * new Date(t * 1000).getTimezoneOffset())

function tickName(t: number): string {
  const text = showTime(t * 1000)
  return text.endsWith('00:00:00') ? text.slice(5, 10) : text.slice(11).replace(/:00$/, '')
}

/** Timeline shows when each alert was pending and firing. */
export function Timeline({ report, lanes, common, note, margins, graph }: Props) {
  const shown = Math.max(firstLanes, Number(usePlace().params.get('lanes')) || 0)
  const show = (count: number) => changeLink({ lanes: [String(count)] })
  const marks = ticks(report, 8, zoneOffset).map((t) => ({ t, share: (t - report.start) / (report.end - report.start || 1) }))
  const track = { range: report, grid: marks.map((m) => `M${m.share * units} 0v20`).join(''), graph }
  const legend = (
    <span class="row dim timeline-legend">
      <span class="timeline-key pending">Pending</span>
      <span class="timeline-key firing">Firing</span>
      {report.failures.length > 0 && <span class="timeline-key failed">Failed</span>}
    </span>
  )
  return (
    <Card title="Timeline" actions={legend}>
      <div style={{ marginLeft: `${margins.left}px`, marginRight: `${margins.right}px` }}>
        <div class="timeline-lane timeline-axis">
          <div>
            {common.length > 0 && <span class="dim">Common labels: </span>}
            <Chips labels={common} />
          </div>
          <div class="timeline-ticks" aria-hidden="true">
            {marks.map(({ t, share }) => (
              <span key={t} style={{ left: `${share * 100}%` }}>
                {tickName(t)}
              </span>
            ))}
          </div>
        </div>
        {report.failures.length > 0 && (
          <div class="timeline-lane">
            <div class="bad">Failed evaluations</div>
            <Track {...track} label="failed evaluations" spans={report.failures.map((f) => ({ ...f, state: 'failed' }))} />
          </div>
        )}
        {lanes.slice(0, shown).map((lane) => (
          <div key={lane.key} class="timeline-lane">
            <div>{laneLabels(lane)}</div>
            <Track {...track} label={lane.labels.map((l) => l.join('=')).join(' ') || 'the alert'} spans={lane.periods} />
            <div class="number dim">{lane.fired ? `${lane.fired}× · ${lasted(lane.firing)}` : 'never fired'}</div>
          </div>
        ))}
      </div>
      <div class="row timeline-foot">
        {lanes.length > shown && (
          <button type="button" class="small" onClick={() => show(shown + moreLanes)}>
            Show {Math.min(moreLanes, lanes.length - shown)} more of {lanes.length.toLocaleString('en')} alerts
          </button>
        )}
        <span class="dim">{note}</span>
      </div>
    </Card>
  )
}

type Bar = Span & { state: string; error?: string }

interface TrackProps {
  label: string
  spans: Bar[]
  range: Span
  grid: string
  graph(span: Span): string
}

// The top and the height of bars, in a track of height 20. Pending ones are thinner, so that colour is not the only difference.
const shapes = { pending: [7, 6], failed: [5, 10], firing: [3, 14] } as const

/** Track is a link to the graph of the period under the pointer, or else of all its periods. */
function Track({ label, spans, range, grid, graph }: TrackProps) {
  const [pointed, point] = useState<{ bar?: Bar; share: number }>()
  const bar = pointed?.bar
  const whole = { start: spans[0]?.start ?? range.start, end: spans.at(-1)?.end ?? range.end }
  const move = (e: PointerEvent) => {
    const { left, width } = (e.currentTarget as Element).getBoundingClientRect()
    const share = (e.clientX - left) / width
    point({ share, bar: nearest(spans, range.start + share * (range.end - range.start)) })
  }
  return (
    <a
      class="timeline-track"
      href={graph(bar ?? whole)}
      aria-label={`Graph of ${label}`}
      onPointerMove={move}
      onPointerLeave={() => point(undefined)}
    >
      <svg viewBox={`0 0 ${units} 20`} preserveAspectRatio="none" aria-hidden="true">
        <path class="timeline-grid" d={grid} />
        {Object.entries(shapes).map(([state, [top, height]]) => {
          const own = spans.filter((s) => s.state === state)
          return own.length > 0 && <path key={state} class={state} d={bars(own, range, top, height)} />
        })}
        {bar && <path class="timeline-pointed" d={bars([bar], range, 1, 18)} />}
      </svg>
      {bar && (
        <span class="timeline-tip" style={{ left: `${pointed.share * 100}%`, translate: `${-pointed.share * 100}%` }}>
          <b>{bar.state}</b> for {lasted(bar.end - bar.start)} from {showTime(bar.start * 1000)}
          {bar.error && `: ${bar.error.slice(0, 300)}`}
        </span>
      )}
    </a>
  )
}
