import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { utc } from '../app/settings'
import { axisLabels, axisTicks, format } from '../units/units'
import { logTicks, shortTimeLabels, timeLabels, timeSpace, unclipped } from './axes'
import { drawable } from './lines'
import type { Look } from './look'
import { dotPlace, type Place, paintArea, paintOver, paintTrace, paintUnder, placeOf } from './paint'
import type { Axis, Sheet, Trace } from './sheet'

/** Point is where the cursor is: at a step, and so many pixels below the top. */
export interface Point {
  step: number
  left: number
  top: number
}

/** Told hears what people do on the graph. */
export interface Told {
  point(at?: Point): void
  /** Without it, no range can be selected. */
  range?(from: number, to: number): void
  back(): void
  pick(at: Point): void
}

// A graph below this height has one line of time labels, in pixels.
const lowHeight = 270

// The usual width of the value axis and the padding, in pixels.
const usualMargins = 64

// The plots on the page, which share a crosshair.
const plots = new Set<Plot>()

// A shorter movement of the pointer is a click, in pixels.
const leastDrag = 6

/**
 * Plot is a sheet on the screen, as large as its host. uPlot provides the axes, the cursor and the selection. The lines are drawn here,
 * because uPlot takes several times as long for 500 of them, with a clip for the gaps of each.
 */
export class Plot {
  private u: uPlot
  private upper: HTMLCanvasElement
  private crosshair = document.createElement('div')
  private pointed = false
  private resized: ResizeObserver

  constructor(
    private host: HTMLElement,
    private sheet: Sheet,
    private look: Look,
    private told: Told,
  ) {
    const { times, step, left, right } = sheet
    // Columns reach half a step to both sides, and a single step needs some width.
    const air = sheet.heat || times.length === 1 || sheet.traces.some((t) => t.shape === 'bars') ? step / 2 : 0
    const span: [number, number] = [(times[0] ?? 0) - air, (times.at(-1) ?? 0) + air]
    const empty = new Array(times.length).fill(null)
    this.u = new uPlot(
      {
        ...this.size(),
        ms: 1,
        padding: [10, right ? 0 : 16, 0, 0],
        tzDate: (t) => (utc.get() ? uPlot.tzDate(new Date(t), 'Etc/UTC') : new Date(t)),
        legend: { show: false },
        scales: { x: { time: true, range: () => span }, y: { range: () => left.range }, right: { range: () => (right ?? left).range } },
        series: [{}, {}, { scale: 'right' }],
        axes: [
          this.timeAxis(span),
          this.valueAxis(left),
          ...(right ? [{ ...this.valueAxis(right), scale: 'right', side: 1, grid: { show: false } }] : []),
        ],
        cursor: {
          y: false,
          points: { show: false },
          drag: { x: !!told.range, y: false, setScale: false, dist: leastDrag, click: () => {} },
          bind: {
            dblclick: () => () => {
              told.back()
              return null
            },
          },
        },
        hooks: {
          drawAxes: [(u) => paintUnder(u.ctx, sheet, this.place(), look)],
          draw: [(u) => paintOver(u.ctx, sheet, this.place(), look)],
          setCursor: [() => told.point(this.point()), () => this.share(this.point())],
          setSelect: [() => this.choose()],
        },
      },
      [times, empty, empty],
      host,
    )
    this.u.batch(() => {}) // Places are known only after it has drawn, which it would put off.
    this.upper = this.u.over.insertBefore(document.createElement('canvas'), this.u.over.firstChild)
    this.upper.className = 'graph-upper'
    this.crosshair.className = 'graph-crosshair'
    this.crosshair.hidden = true
    this.u.over.append(this.crosshair)
    plots.add(this)
    let pressed = 0
    this.u.over.addEventListener('mousedown', (e) => {
      pressed = e.clientX
    })
    this.u.over.addEventListener('click', (e) => {
      const at = this.point()
      if (at && Math.abs(e.clientX - pressed) < leastDrag) told.pick(at)
    })
    if (told.range) this.followTouch()
    this.resized = new ResizeObserver(() => this.resize())
    this.resized.observe(host)
  }

  destroy() {
    plots.delete(this)
    this.share(undefined)
    this.resized.disconnect()
    this.u.destroy()
  }

  /** share shows the time under the cursor on all other plots. */
  private share(at: Point | undefined) {
    if (!at && !this.pointed) return
    this.pointed = !!at
    const time = at ? this.u.posToVal(at.left, 'x') : Number.NaN
    for (const other of plots) {
      const { min = 0, max = 0 } = other.u.scales.x ?? {}
      const shown = other !== this && time >= min && time <= max
      other.crosshair.hidden = !shown
      if (shown) other.crosshair.style.translate = `${Math.round(other.u.valToPos(time, 'x'))}px`
    }
  }

  private axis(): uPlot.Axis {
    const { font, dim, line } = this.look
    return { font: `11px ${font}`, stroke: dim, gap: 6, grid: { stroke: line, width: 1 }, ticks: { show: false } }
  }

  private timeAxis([from, to]: [number, number]): uPlot.Axis {
    const font = `11px ${this.look.font}`
    const fits = (u: uPlot, time: number, text: string) => {
      const centre = (u.bbox.left + ((time - from) / (to - from)) * u.bbox.width) / uPlot.pxRatio
      const half = widest(u.ctx, font, text.split('\n')) / 2
      return centre >= half && centre + half <= u.width
    }
    return {
      ...this.axis(),
      // Graphs of the same width get the same ticks, however wide their value labels are.
      space: (u, _, __, ___, inner) => {
        const usual = u.width - usualMargins
        return timeSpace((usual * 1000) / (to - from)) * Math.max(0.8, inner / usual)
      },
      size: (u) => (u.height < lowHeight ? 24 : 40),
      values: (u, at, _, __, apart) =>
        unclipped(
          at,
          (times) => (u.height < lowHeight ? shortTimeLabels : timeLabels)(times, apart),
          (time, text) => fits(u, time, text),
        ),
    }
  }

  private valueAxis({ range, unit, label, integers, log }: Axis): uPlot.Axis {
    const { heat } = this.sheet
    const font = `11px ${this.look.font}`
    const height = (u: uPlot) => u.height - (u.height < lowHeight ? 34 : 50)
    return {
      ...this.axis(),
      label: label || undefined,
      labelFont: font,
      labelSize: 16,
      space: 1, // With its default, uPlot drops the axis of a low graph.
      ...(heat?.names && { grid: { show: false } }),
      splits: (u) => {
        if (heat) return heat.names ? ends(heat.names.length, height(u) * 1.5).map((i) => i + 0.5) : ends(heat.ends.length, height(u))
        const intervals = Math.max(2, Math.round(Math.sqrt(height(u)) / 2.4))
        return log ? logTicks(range, log.low, intervals + 1) : axisTicks(range, intervals, unit, integers)
      },
      values: (u, at) => {
        if (heat) return at.map((i) => shortened(heat.names?.[Math.floor(i)], u.width / 17) ?? format(heat.ends[i] ?? NaN, unit))
        return log ? at.map((v) => format(log.base ** (log.low + v), unit)) : axisLabels(at, range, unit)
      },
      size: (u, labels) => {
        const width = Math.max(20, widest(u.ctx, font, labels ?? []))
        return Math.min(Math.ceil(width) + 10, Math.floor(u.width / 2.5))
      },
    }
  }

  private size(width = this.host.clientWidth) {
    return { width: Math.max(width, 100), height: Math.max(this.host.clientHeight, 50) }
  }

  /** resize fits the graph into its host, or into a width. */
  resize(width?: number) {
    const size = this.size(width)
    if (size.width === this.u.width && size.height === this.u.height) return
    if (this.point()) this.leave() // The tooltip would stay where the cursor was.
    this.u.setSize(size)
  }

  /** place is where things are on uPlot's canvas. */
  private place(): Place {
    const { left, top, width, height } = this.u.bbox
    return this.placeAt(left, top, width, height, uPlot.pxRatio)
  }

  /** inside is where things are between the axes, in CSS pixels. */
  inside(): Place {
    const { width, height } = this.u.bbox
    return this.placeAt(0, 0, width / uPlot.pxRatio, height / uPlot.pxRatio, 1)
  }

  /** box is the position of the area between the axes in the window. */
  box(): DOMRect {
    return this.u.over.getBoundingClientRect()
  }

  private placeAt(left: number, top: number, width: number, height: number, px: number): Place {
    const { times, step } = this.sheet
    const { min, max } = this.u.scales.x as { min: number; max: number }
    const [first, wide] = [left + (((times[0] ?? 0) - min) / (max - min)) * width, (step / (max - min)) * width]
    const scale = ({ range: [low, high] }: Axis) => {
      const factor = height / (high - low)
      return (v: number) => top + (high - v) * factor
    }
    const [y, rightY] = [scale(this.sheet.left), scale(this.sheet.right ?? this.sheet.left)]
    return { left, top, width, height, px, x: (i) => first + i * wide, y, rightY }
  }

  private point(): Point | undefined {
    const { idx, left = -1, top = 0 } = this.u.cursor
    return typeof idx === 'number' && left >= 0 ? { step: idx, left, top } : undefined
  }

  /** moveTo puts the cursor on a step. */
  moveTo(step: number, top: number) {
    this.u.setCursor({ left: this.inside().x(step), top })
  }

  leave() {
    this.u.setCursor({ left: -10, top: -10 })
  }

  /** select marks what lies between two steps. */
  select(a: number, b: number) {
    const p = this.inside()
    const [from, to] = [p.x(Math.min(a, b)), p.x(Math.max(a, b))]
    this.u.setSelect({ left: from, top: 0, width: to - from, height: p.height }, false)
  }

  /** choose ends a selection, whose range is then asked for. */
  private choose() {
    const { left, width } = this.u.select
    this.u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
    if (width >= leastDrag) this.told.range?.(Math.round(this.u.posToVal(left, 'x')), Math.round(this.u.posToVal(left + width, 'x')))
  }

  /** followTouch lets a finger that moves sideways select, as the mouse does. Up and down it scrolls the page. */
  private followTouch() {
    const over = this.u.over
    let from: number | undefined
    const at = (e: PointerEvent) => Math.max(0, Math.min(over.clientWidth, e.clientX - over.getBoundingClientRect().left))
    over.addEventListener('pointerdown', (e) => {
      if (e.pointerType !== 'touch') return
      from = e.isPrimary ? at(e) : undefined
    })
    over.addEventListener('pointermove', (e) => {
      if (e.pointerType !== 'touch' || !e.isPrimary || from === undefined) return
      const to = at(e)
      if (Math.abs(to - from) >= leastDrag)
        this.u.setSelect({ left: Math.min(from, to), top: 0, width: Math.abs(to - from), height: over.clientHeight }, false)
    })
    over.addEventListener('pointerup', (e) => {
      if (e.pointerType === 'touch' && from !== undefined && this.u.select.width > 0) this.choose()
      from = undefined
    })
    over.addEventListener('pointercancel', () => {
      from = undefined
      this.u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
    })
  }

  /** dotsNear are the exemplars close to a point, the nearest first. */
  dotsNear(at: Point, within: number) {
    const p = this.inside()
    return (this.sheet.dots ?? [])
      .map((dot) => {
        const [x, y] = dotPlace(dot, this.sheet, p)
        return { dot, far: Math.hypot(x - at.left, y - at.top) }
      })
      .filter((d) => d.far <= within)
      .sort((a, b) => a.far - b.far)
      .map((d) => d.dot)
  }

  /** mark draws a trace above all others, with a dot at a step. Without a step, the others fade. */
  mark(trace: Trace | undefined, step?: number) {
    // Setting the size empties a canvas.
    this.upper.width = trace ? this.u.bbox.width : 0
    this.upper.height = trace ? this.u.bbox.height : 0
    const ctx = trace && this.upper.getContext('2d')
    if (!ctx) return
    const p = placeOf(trace, this.placeAt(0, 0, this.upper.width, this.upper.height, uPlot.pxRatio))
    const colour = this.look.colour(trace.colour)
    if (step === undefined) {
      ctx.fillStyle = this.look.back
      ctx.globalAlpha = 0.75
      ctx.fillRect(0, 0, p.width, p.height)
      ctx.globalAlpha = 1
    }
    if (trace.base || step === undefined) paintArea(ctx, trace, p, colour)
    paintTrace(ctx, { ...trace, width: trace.width + 1 }, p, colour)
    const v = step === undefined ? undefined : trace.line[step]
    if (step === undefined || !drawable(v)) return
    ctx.beginPath()
    ctx.arc(p.x(step), p.y(v), 4.5 * p.px, 0, 7)
    ctx.fillStyle = colour
    ctx.fill()
    ctx.strokeStyle = this.look.back
    ctx.lineWidth = 1.5 * p.px
    ctx.stroke()
  }
}

/** widest returns the width of the longest text, in CSS pixels. */
function widest(ctx: CanvasRenderingContext2D, font: string, texts: string[]): number {
  ctx.save()
  ctx.font = font
  const width = Math.max(0, ...texts.map((text) => ctx.measureText(text).width))
  ctx.restore()
  return width
}

/** ends are the ends of rows that get a label on an axis so many pixels high. */
function ends(count: number, height: number): number[] {
  const every = Math.max(1, Math.ceil((count * 20) / height))
  return Array.from({ length: Math.ceil(count / every) }, (_, i) => i * every)
}

const shortened = (text: string | undefined, length: number) => (text && text.length > length + 1 ? `${text.slice(0, length)}…` : text)
