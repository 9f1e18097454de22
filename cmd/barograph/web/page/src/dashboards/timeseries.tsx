import { useMemo } from 'preact/hooks'
import { Chart } from '../chart/chart'
import { colourOf, paintByName } from '../chart/colours'
import type { BodyProps } from './body'
import { legendOf, linesOf, thresholdLines } from './lines'
import { Linked } from './links'
import { charted, seriesOf, visible } from './series'

export function TimeSeries({ panel, title, frames, plan, scope, colours, onZoom }: BodyProps) {
  const series = useMemo(() => charted(seriesOf(frames)), [frames])
  const lines = useMemo(() => {
    const painted = paintByName(
      series.map((s) => s.name),
      colours,
    )
    const links = series.map((field) => <Linked key={field.name} spot={{ frame: field.frame, field }} scope={scope} />)
    return linesOf(series, plan).map((l, i) => ({ ...l, colour: l.colour ?? colourOf(painted[i] ?? i), links: links[i] }))
  }, [series, scope])
  return (
    <Chart
      label={title}
      start={plan.start}
      end={plan.end}
      step={plan.step}
      lines={lines}
      thresholds={thresholdLines(visible(series))}
      legend={legendOf(panel)}
      onRange={(start, end) => onZoom({ range: Math.max(1000, end - start), end })}
    />
  )
}
