import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { useSetting, utc } from '../app/settings'
import { showTime } from '../app/time'
import { format, formatClosely } from '../units/units'
import './chart.css'
import { lookOf, useLook } from './look'
import { placeOf } from './paint'
import { Plot, type Point } from './plot'
import { around, nearestOf, valuesAt } from './pointer'
import type { Dot, Sheet, Trace } from './sheet'
import { type Item, Tooltip } from './tooltip'

interface FigureProps {
  sheet: Sheet
  /** Names the graph for screen readers. */
  label: string
  /** The key of the series that is pointed at, here or in a legend. */
  marked?: string
  onMark(key?: string): void
  /** Receives a time range that was selected, in milliseconds. */
  onRange?(start: number, end: number): void
  /** Called on a double click and on Backspace. */
  onBack?(): void
  onPick?(dots: Dot[]): void
}

// The number of values in the tooltip.
const maxPointed = 10
// The distance from which the pointer reaches an exemplar, in pixels.
const dotReach = 12
// The width of a graph on paper, in pixels.
const printWidth = 680

/** Figure draws a sheet, and lets users read and select from it by pointer and keyboard. */
export function Figure(props: FigureProps) {
  const { sheet, label, marked, onMark, onRange, onBack, onPick } = props
  const host = useRef<HTMLDivElement>(null)
  const plot = useRef<Plot>(undefined)
  const point = useRef<Point>(undefined)
  const latest = useRef(props)
  latest.current = props
  const inUTC = useSetting(utc)
  const [at, setAt] = useState<Point>()
  const [held, hold] = useState<string>() // The series that the arrow keys have led to.
  const [from, selectFrom] = useState<number>() // The step at which a selection by keys began.
  const [said, say] = useState('')

  const draw = (printing: boolean) => {
    plot.current?.destroy()
    if (!host.current) return
    plot.current = new Plot(host.current, sheet, lookOf(sheet, printing), {
      point: (p) => {
        point.current = p
        setAt(p)
        hold(undefined)
      },
      range: onRange && ((a, b) => latest.current.onRange?.(a, b)),
      back: () => latest.current.onBack?.(),
      pick: (p) => latest.current.onPick?.(plot.current?.dotsNear(p, dotReach).slice(0, maxPointed) ?? []),
    })
    if (printing) plot.current.resize(Math.min(host.current.clientWidth, printWidth))
  }
  const look = useLook(draw)
  useLayoutEffect(() => {
    const before = point.current
    draw(false)
    if (before && before.step < sheet.times.length) {
      plot.current?.moveTo(before.step, before.top)
      hold(held)
    } else setAt(undefined)
    return () => {
      plot.current?.destroy()
      plot.current = undefined
    }
  }, [sheet, look, inUTC])

  const items = useMemo(() => (at ? itemsAt(sheet, at.step) : []), [sheet, at?.step])
  const near = at && (held ?? (plot.current && keyNear(sheet, plot.current, at)))
  const nearKey = sheet.heat ? undefined : near
  const reported = useRef<string>(undefined)
  useEffect(() => {
    if (reported.current !== nearKey) onMark(nearKey)
    reported.current = nearKey
  }, [nearKey])
  useLayoutEffect(() => {
    const key = at ? nearKey : marked
    plot.current?.mark(key === undefined ? undefined : sheet.traces.find((t) => t.key === key), at?.step)
  }, [sheet, look, inUTC, nearKey, marked, at?.step])
  const index = Math.max(
    0,
    items.findIndex((x) => x.key === near),
  )
  const timeAt = (step: number) => sheet.times[step] ?? 0

  /** announce has a screen reader say the values at a step, or that of one series. */
  const announce = (step: number, key?: string) => {
    const all = itemsAt(sheet, step, true)
    const one = all.find((x) => x.key === key)
    const list = (one ? [one] : all).map((x) => `${x.name} ${x.value}`)
    const more = list.length - maxPointed
    say(`${showTime(timeAt(step))}: ${list.slice(0, maxPointed).join('; ') || 'no value'}${more > 0 ? `; ${more} more` : ''}`)
  }
  const deselect = () => {
    selectFrom(undefined)
    plot.current?.select(0, 0)
  }
  const press = (e: KeyboardEvent) => {
    if (e.ctrlKey || e.metaKey || e.altKey || !plot.current) return
    const last = sheet.times.length - 1
    const now = at?.step ?? last
    const far = Math.max(1, Math.round(last / 10))
    const to = { ArrowLeft: now - 1, ArrowRight: now + 1, PageUp: now - far, PageDown: now + far, Home: 0, End: last }[e.key]
    if (to !== undefined) {
      const step = at ? Math.min(last, Math.max(0, to)) : e.key === 'Home' ? 0 : last
      plot.current.moveTo(step, at?.top ?? 0)
      hold(held)
      announce(step, held)
      if (e.shiftKey && onRange) {
        selectFrom(from ?? now)
        plot.current.select(from ?? now, step)
      } else deselect()
    } else if ((e.key === 'ArrowUp' || e.key === 'ArrowDown') && at && items.length) {
      const next = items[index + (e.key === 'ArrowUp' ? -1 : 1)] ?? items[index]
      hold(next?.key)
      announce(at.step, next?.key)
    } else if (e.key === 'Enter' && at && from !== undefined) {
      deselect()
      if (from !== at.step) onRange?.(timeAt(Math.min(from, at.step)), timeAt(Math.max(from, at.step)))
    } else if (e.key === 'Enter' && at) {
      onPick?.((sheet.dots ?? []).filter((d) => Math.abs(d.time - timeAt(at.step)) <= sheet.step).slice(0, maxPointed))
    } else if (e.key === 'Backspace' && onBack) onBack()
    else if (e.key === 'Escape' && at) {
      deselect()
      plot.current.leave()
    } else return
    e.preventDefault()
    e.stopPropagation()
  }

  const dot = at && plot.current?.dotsNear(at, dotReach)[0]
  const help = [
    'The arrow keys read values.',
    onRange && 'Shift and the arrow keys select a range, and Enter zooms to it.',
    onBack && 'Backspace goes back.',
  ]
  return (
    <>
      <div
        class="graph-plot"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the graph is operated by keys.
        tabIndex={0}
        role="application"
        aria-label={label}
        aria-description={help.filter(Boolean).join(' ')}
        onKeyDown={press}
        onBlur={(e) => e.currentTarget.matches(':hover') || plot.current?.leave()}
      >
        <div class="graph-canvas" ref={host} />
        {at && plot.current && (items.length > 0 || dot) && (
          <Tooltip
            time={timeAt(at.step)}
            remark={remarkAt(sheet, at.step)}
            exemplar={dot && `${formatClosely(dot.value, sheet.left.unit)} ${labelsOf(dot.labels)}`}
            items={around(items, index, maxPointed)}
            marked={near}
            box={plot.current.box()}
            left={at.left}
          />
        )}
      </div>
      <p class="graph-said unseen" aria-live="polite">
        {said}
      </p>
    </>
  )
}

/** labelsOf writes the labels of an exemplar. */
export function labelsOf(labels: Record<string, string>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')
}

function textOf(value: number, { unit, decimals }: Pick<Trace, 'unit' | 'decimals'>): string {
  return decimals === undefined ? formatClosely(value, unit) : format(value, unit, decimals)
}

/** itemsAt returns the values at a step, the highest first. A heatmap has one for each row, or for each that is not empty. */
function itemsAt({ traces, heat, left }: Sheet, step: number, skipEmpty = false): Item[] {
  if (heat) {
    const end = (i: number) => format(heat.ends[i] ?? NaN, left.unit)
    const item = (v: number, i: number): Item => {
      const [name, state] = [heat.names?.[i] ?? `${end(i)} – ${end(i + 1)}`, heat.states?.[v]]
      return { key: String(i), name, value: state?.text ?? textOf(v, heat), colour: state?.colour }
    }
    const skipped = (v: number) => skipEmpty && !v && !heat.states
    return heat.rows.flatMap(({ [step]: v }, i) => (typeof v !== 'number' || skipped(v) ? [] : item(v, i))).reverse()
  }
  return valuesAt(
    traces.map((t) => t.values),
    step,
  ).flatMap(({ line, value }) => {
    const trace = traces[line]
    if (!trace) return []
    const before = trace.yesterday?.[step]
    const yesterday = typeof before === 'number' ? textOf(before, trace) : undefined
    return { key: trace.key, name: trace.name, colour: trace.colour, value: textOf(value, trace), yesterday }
  })
}

/** keyNear returns the key of the item that is closest to the pointer. */
function keyNear({ traces, heat }: Sheet, plot: Plot, at: Point): string | undefined {
  const inside = plot.inside()
  if (heat) return String(Math.min(heat.rows.length - 1, Math.floor((1 - at.top / inside.height) * heat.rows.length)))
  const found = valuesAt(
    traces.map((t) => t.line),
    at.step,
  )
  const nearest = nearestOf(found, at.top, (i) => {
    const trace = traces[i]
    const { y } = trace ? placeOf(trace, inside) : inside
    const top = trace?.line[at.step] ?? 0
    return [y(trace?.base?.[at.step] ?? top), y(top)]
  })
  return traces[nearest ?? -1]?.key
}

/** remarkAt returns the labels of the shades at a step, and the total of a stack. */
function remarkAt({ traces, shades, times }: Sheet, step: number): string {
  const time = times[step] ?? 0
  const remarks = shades.flatMap((s) => (s.label && s.start <= time && time <= s.end ? s.label : []))
  const stacked = traces.filter((t) => t.base && typeof t.values[step] === 'number')
  const [first] = stacked
  if (first && stacked.length > 1 && stacked.every((t) => t.unit === first.unit)) {
    const total = stacked.reduce((sum, t) => sum + (t.values[step] ?? 0), 0)
    remarks.push(`Total ${textOf(total, first)}`)
  }
  return [...new Set(remarks)].join(' · ')
}
