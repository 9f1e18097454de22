// Translates the field configuration of a time series panel to the options of a chart.
import { nameOf } from '../chart/calculations'
import type { ChartLine, ChartThreshold, LegendOptions } from '../chart/chart'
import { seriesColour } from './colours'
import { colourMode, display, fixedColour, scaleOf, thresholdsOf } from './display'
import { reduce } from './frames'
import { at, number, object, objects, text, texts } from './json'
import type { Panel } from './model'
import type { Plan } from './queries'
import { charted, isHiddenFrom, onSteps, type Series, spanOf, stepsFor, visible } from './series'

const stackOf = (s: Series) => (['normal', 'percent'] as const).find((mode) => mode === at(s.config, 'custom.stacking.mode'))
const groupOf = (s: Series) => at(s.config, 'custom.stacking.group') ?? 'A'
const isNegative = (s: Series) => at(s.config, 'custom.transform') === 'negative-Y'
const unitOf = (s: Series) => text(s.config.unit) || 'short'
const logOf = (s: Series) =>
  at(s.config, 'custom.scaleDistribution.type') === 'log'
    ? Math.max(2, number(at(s.config, 'custom.scaleDistribution.log')) ?? 2)
    : undefined
const hasThresholds = (s: Series) => (text(at(s.config, 'custom.thresholdsStyle.mode')) || 'off') !== 'off'

/** sidesOf returns whether a series belongs to the right axis: because it asks for that, or has another unit than the first. */
function sidesOf(series: Series[]): (s: Series) => boolean {
  const asked = (s: Series) => at(s.config, 'custom.axisPlacement') === 'right'
  const first = series.find((s) => !asked(s))
  return (s) => !!first && (asked(s) || unitOf(s) !== unitOf(first) || logOf(s) !== logOf(first))
}

/** stacksOf returns the series that are stacked together with a series. */
function stacksOf(series: Series[]): { stackWith(s: Series): Series[]; isDrawn(s: Series): boolean } {
  const isRight = sidesOf(series)
  const beside = (s: Series) => series.filter((o) => stackOf(o) && isNegative(o) === isNegative(s) && isRight(o) === isRight(s))
  const stacks = new Map(series.map((s) => [s, stackOf(s) ? beside(s).filter((o) => groupOf(o) === groupOf(s)) : []]))
  const stackWith = (s: Series) => stacks.get(s) ?? []
  // An axis has one stack on each side of zero. It goes to the largest group; another group is usually a total that is drawn on top.
  const largest = (s: Series) => beside(s).reduce((a, b) => (stackWith(b).length > stackWith(a).length ? b : a), beside(s)[0] ?? s)
  return { stackWith, isDrawn: (s) => !!stackOf(s) && groupOf(largest(s)) === groupOf(s) }
}

function colourOf({ config, values }: Series): string | undefined {
  if (colourMode(config) !== 'thresholds') return seriesColour(fixedColour(config))
  return seriesColour(display(reduce(values, text(at(config, 'color.seriesBy')) || 'last'), config, scaleOf(config, values)).colour)
}

function valuesOf(s: Series, plan: Plan): (number | null)[] {
  const values = onSteps(s, plan).map((v) => (v === null ? null : Number(v)))
  if (s.config.nullValueMode !== 'null as zero') return values
  const { start, end, step } = stepsFor(s, plan)
  for (let time = start; time <= end; time += step) {
    const i = Math.round((time - plan.start) / plan.step)
    if (values[i] === null) values[i] = 0
  }
  return values
}

/** linesOf returns a line for each of the charted series. */
export function linesOf(series: Series[], plan: Plan): ChartLine[] {
  // A series that is only in the legend has no say in the axes and stacks.
  const drawn = visible(series)
  const isRight = sidesOf(drawn)
  const { isDrawn } = stacksOf(drawn)

  return series.map((s): ChartLine => {
    const { config } = s
    const custom = object(config.custom)
    const fill = number(custom.fillOpacity)
    const width = number(custom.lineWidth)
    const dashed = text(at(custom, 'lineStyle.fill'))
    const span = spanOf(s, plan)
    return {
      name: s.name,
      values: valuesOf(s, plan),
      span: span > plan.step ? span : undefined,
      unit: text(config.unit),
      decimals: number(config.decimals),
      min: number(config.min),
      max: number(config.max),
      including: [custom.axisSoftMin, custom.axisSoftMax].flatMap((v) => number(v) ?? []),
      log: logOf(s),
      colour: colourOf(s),
      negative: isNegative(s),
      stack: (isDrawn(s) && stackOf(s)) || 'none',
      shape: custom.drawStyle === 'bars' || custom.drawStyle === 'points' ? custom.drawStyle : 'line',
      points: custom.showPoints === 'always' || undefined,
      // The light areas of many lines would only blur each other.
      fill: fill === undefined || (drawn.length > 5 && !stackOf(s) && width !== 0 && fill <= 20) ? undefined : Math.min(fill / 100, 1),
      width: width === 1 ? undefined : width && Math.min(width, 10),
      dash: dashed === 'dash' ? [6, 4] : dashed === 'dot' ? [2, 4] : undefined,
      axis: isRight(s) ? 'right' : 'left',
      axisLabel: text(custom.axisLabel) || undefined,
      hidden: !drawn.includes(s),
      hideInLegend: isHiddenFrom(s, 'legend'),
    }
  })
}

/** graphNotes names what a chart cannot draw of these series. */
export function graphNotes(all: Series[]): string[] {
  const series = visible(charted(all))
  const [isRight, { stackWith, isDrawn }] = [sidesOf(series), stacksOf(series)]
  const units = new Set(series.filter(isRight).map(unitOf))
  const byThreshold = (s: Series) => colourMode(s.config) === 'thresholds' && objects(at(s.config, 'thresholds.steps')).length > 1
  return [
    units.size > 1 && `The right axis is shared by the units ${[...units].join(', ')}.`,
    series.some((s) => stackWith(s).length > 1 && !isDrawn(s)) && 'Only the largest stacking group is stacked.',
    series.some(hasThresholds) && series.filter(hasThresholds).every(isRight) && 'Ignored the thresholds of the right axis.',
    series.some((s) => logOf(s) && (isNegative(s) || s.values.some((v) => v !== null && Number(v) <= 0))) &&
      'Zero and negative values lie at the bottom of the logarithmic axis.',
    series.some((s) => objects(s.config.mappings).some((m) => m.type !== 'special')) && 'Ignored the value mappings.',
    series.some((s) => byThreshold(s) && at(s.config, 'custom.gradientMode') === 'scheme') && 'Lines do not change colour at thresholds.',
  ].filter((note) => note !== false)
}

/** thresholdLines returns the thresholds of the first series on the left axis that asks for them to be drawn. */
export function thresholdLines(series: Series[]): ChartThreshold[] {
  const isRight = sidesOf(series)
  const first = series.find((s) => hasThresholds(s) && !isRight(s))
  if (!first) return []
  return thresholdsOf(first.config, scaleOf(first.config, first.values))
    .filter((t) => Number.isFinite(t.value) && t.colour !== 'transparent')
    .map((t) => ({ value: t.value, colour: seriesColour(t.colour) }))
}

export function legendOf(panel: Panel): LegendOptions {
  const { showLegend, displayMode, placement, calcs, sortBy, sortDesc } = object(panel.options.legend)
  const by = texts(calcs).find((id) => nameOf(id) === sortBy)
  return {
    mode: showLegend === false || displayMode === 'hidden' ? 'hidden' : displayMode === 'table' ? 'table' : 'list',
    placement: placement === 'right' ? 'right' : 'bottom',
    calculations: texts(calcs),
    sort: by || sortBy === 'Name' ? { by, down: sortDesc === true } : undefined,
  }
}
