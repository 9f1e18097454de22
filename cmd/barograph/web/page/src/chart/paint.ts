import { drawable, type Line, runs } from './lines'
import type { Look } from './look'
import type { Heat, Shade, Sheet, Threshold, Trace } from './sheet'

/** Place is where steps and values lie on a canvas, in its own pixels. */
export interface Place {
  left: number
  top: number
  width: number
  height: number
  /** The number of the canvas' pixels in a CSS pixel. */
  px: number
  x(step: number): number
  y(value: number): number
  rightY(value: number): number
}

type Canvas = CanvasRenderingContext2D

// Drawing may reach this far beyond the axes, so that a dot at the edge is whole.
const edge = 4

/** placeOf returns the place whose y is that of a trace's axis. */
export function placeOf(trace: Trace, p: Place): Place {
  return trace.right ? { ...p, y: p.rightY } : p
}

/** paintUnder draws what lies behind the lines: shades, a heatmap, areas, ghosts, and a broad mark where a line is beyond its threshold. */
export function paintUnder(ctx: Canvas, sheet: Sheet, p: Place, look: Look) {
  within(ctx, p, 0, () => {
    for (const shade of sheet.shades) paintShade(ctx, shade, sheet, p, look)
    if (sheet.heat) (sheet.heat.states ? paintStates : paintHeat)(ctx, sheet.heat, p, look)
    for (const trace of sheet.traces) paintArea(ctx, trace, placeOf(trace, p), look.colour(trace.colour))
    ctx.globalAlpha = 0.4
    for (const ghost of sheet.ghosts ?? []) paintLine(ctx, ghost.line, p, look.colour(ghost.colour), 1.5)
    ctx.beginPath()
    for (const [fromStep, from, toStep, to] of sheet.beyond ?? []) {
      ctx.moveTo(p.x(fromStep) - (fromStep === toStep ? p.px : 0), p.y(from))
      ctx.lineTo(p.x(toStep) + (fromStep === toStep ? p.px : 0), p.y(to))
    }
    ctx.globalAlpha = 0.3
    ctx.strokeStyle = look.bad
    ctx.lineWidth = 7 * p.px
    ctx.lineCap = 'butt'
    ctx.stroke()
  })
}

/** paintOver draws the lines, the thresholds, the labels and the exemplars. */
export function paintOver(ctx: Canvas, sheet: Sheet, p: Place, look: Look) {
  within(ctx, p, edge, () => {
    for (const trace of sheet.traces) paintTrace(ctx, trace, placeOf(trace, p), look.colour(trace.colour))
    ctx.setLineDash([6 * p.px, 4 * p.px])
    for (const { line, colour } of sheet.thresholds) {
      paintLine(ctx, typeof line === 'number' ? sheet.times.map(() => line) : line, p, colour ? look.colour(colour) : look.bad, 1.5)
    }
    ctx.setLineDash([])
    ctx.font = `${12 * p.px}px ${look.font}`
    ctx.textAlign = 'right'
    ctx.textBaseline = 'bottom'
    for (const threshold of sheet.thresholds) labelThreshold(ctx, threshold, p, look)
    for (const shade of sheet.shades) labelShade(ctx, shade, sheet, p, look)
    ctx.fillStyle = look.text
    ctx.strokeStyle = look.back
    ctx.lineWidth = p.px
    for (const dot of sheet.dots ?? []) {
      const [x, y, r] = [...dotPlace(dot, sheet, p), 4 * p.px]
      ctx.beginPath()
      ctx.moveTo(x - r, y)
      ctx.lineTo(x, y - r)
      ctx.lineTo(x + r, y)
      ctx.lineTo(x, y + r)
      ctx.closePath()
      ctx.fill()
      ctx.stroke()
    }
  })
}

function xAt(time: number, sheet: Sheet, p: Place): number {
  return p.x((time - (sheet.times[0] ?? 0)) / sheet.step)
}

/** dotPlace is where an exemplar is drawn: at the edge if its value is not on the axis. */
export function dotPlace(dot: { time: number; value: number }, sheet: Sheet, p: Place): [x: number, y: number] {
  const value = sheet.heat ? rowAt(sheet.heat.ends, dot.value) : dot.value
  const air = edge * p.px
  return [xAt(dot.time, sheet, p), Math.min(p.top + p.height - air, Math.max(p.top + air, p.y(value)))]
}

/** rowAt is the place of a value among the rows of a heatmap. */
function rowAt(ends: number[], v: number): number {
  const above = ends.findIndex((end) => end >= v)
  if (above <= 0) return above ? ends.length - 1 : 0
  const [low = 0, high = 0] = [ends[above - 1], ends[above]]
  return above - 1 + (Number.isFinite(high - low) ? (v - low) / (high - low) : 0.5)
}

/** within draws only between the axes and in a margin around them, and restores the state of the canvas. */
function within(ctx: Canvas, p: Place, margin: number, draw: () => void) {
  ctx.save()
  ctx.beginPath()
  ctx.rect(p.left - margin * p.px, p.top - margin * p.px, p.width + 2 * margin * p.px, p.height + 2 * margin * p.px)
  ctx.clip()
  draw()
  ctx.restore()
}

/** paintTrace draws the line or the points of a trace. Bars are areas. */
export function paintTrace(ctx: Canvas, { line, shape, points, width, dash }: Trace, p: Place, colour: string) {
  if (shape === 'points' || (points && width === 0)) {
    const steps = line.flatMap((v, i) => (drawable(v) ? i : []))
    paintPoints(ctx, line, steps, p, colour, Math.max(2, width + 1))
  } else if (shape !== 'bars' && width > 0) {
    if (dash) ctx.setLineDash(dash.map((length) => Math.max(length, width) * p.px))
    paintLine(ctx, line, p, colour, width)
    if (dash) ctx.setLineDash([])
  }
}

/** paintLine draws a line with its gaps, and isolated points as dots. */
function paintLine(ctx: Canvas, line: Line, p: Place, colour: string, width: number) {
  const isolated: number[] = []
  ctx.beginPath()
  for (const [from, to] of runs(line)) {
    if (from === to) isolated.push(from)
    else {
      ctx.moveTo(p.x(from), p.y(line[from] ?? 0))
      if (to - from > 2 * (p.x(to) - p.x(from))) traceDense(ctx, line, p, from, to)
      else for (let i = from + 1; i <= to; i++) ctx.lineTo(p.x(i), p.y(line[i] ?? 0))
    }
  }
  ctx.strokeStyle = colour
  ctx.lineWidth = width * p.px
  ctx.lineJoin = 'round'
  ctx.stroke()
  if (isolated.length) paintPoints(ctx, line, isolated, p, colour, width + 1)
}

function paintPoints(ctx: Canvas, line: Line, steps: number[], p: Place, colour: string, radius: number) {
  ctx.beginPath()
  for (const i of steps) {
    ctx.moveTo(p.x(i), p.y(line[i] ?? 0))
    ctx.arc(p.x(i), p.y(line[i] ?? 0), radius * p.px, 0, 7)
  }
  ctx.fillStyle = colour
  ctx.fill()
}

/** traceDense draws a line that has several steps in each pixel. Its extremes there look the same, and take a fraction of the time. */
function traceDense(ctx: Canvas, line: Line, p: Place, from: number, to: number) {
  for (let i = from; i <= to;) {
    const x = Math.floor(p.x(i))
    let [low, high] = [Infinity, -Infinity]
    for (; i <= to && Math.floor(p.x(i)) === x; i++) {
      low = Math.min(low, line[i] ?? 0)
      high = Math.max(high, line[i] ?? 0)
    }
    ctx.lineTo(x, p.y(low))
    ctx.lineTo(x, p.y(high))
    ctx.lineTo(x, p.y(line[i - 1] ?? 0))
  }
}

/** paintArea fills the space between a trace and its base, which is zero outside of stacks. In a stack, an isolated point is a bar. */
export function paintArea(ctx: Canvas, { line, base, shape, fill }: Trace, p: Place, colour: string) {
  if (shape === 'points' || (shape !== 'bars' && !(fill > 0))) return
  // Zero may be far outside of the canvas.
  const bottom = (i: number) => Math.max(p.top, Math.min(p.top + p.height, p.y(base?.[i] ?? 0)))
  ctx.beginPath()
  for (const [from, to] of runs(line)) {
    if (shape === 'bars') {
      const width = Math.max(p.px, 0.7 * (p.x(1) - p.x(0)))
      for (let i = from; i <= to; i++) ctx.rect(p.x(i) - width / 2, bottom(i), width, p.y(line[i] ?? 0) - bottom(i))
      continue
    }
    const side = from === to ? 1.5 * p.px : 0
    ctx.moveTo(p.x(from) - side, p.y(line[from] ?? 0))
    for (let i = from; i <= to; i++) ctx.lineTo(p.x(i) + side, p.y(line[i] ?? 0))
    for (let i = to; i >= (base ? from : to); i--) ctx.lineTo(p.x(i) + side, bottom(i))
    ctx.lineTo(p.x(from) - side, bottom(from))
    ctx.closePath()
  }
  ctx.fillStyle = colour
  ctx.globalAlpha = Math.min(1, shape === 'bars' ? Math.max(fill, 0.7) : fill)
  ctx.fill()
  ctx.globalAlpha = 1
}

/** paintHeat fills each bucket the more strongly, the more fell into it. The square root keeps small counts visible beside large ones. */
function paintHeat(ctx: Canvas, { rows, most }: Heat, p: Place, look: Look) {
  ctx.fillStyle = look.accent
  rows.forEach((row, r) => {
    const [low, high] = [Math.round(p.y(r)), Math.round(p.y(r + 1))]
    row.forEach((v, i) => {
      if (!drawable(v) || v <= 0) return
      ctx.globalAlpha = 0.08 + 0.92 * Math.sqrt(v / most)
      const [from, to] = [Math.round(p.x(i - 0.5)), Math.round(p.x(i + 0.5))]
      ctx.fillRect(from, high, Math.max(1, to - from), Math.max(1, low - high))
    })
  })
  ctx.globalAlpha = 1
}

/** paintStates draws a box for each stretch of a row that is in one state, with its text if there is room. */
function paintStates(ctx: Canvas, { rows, states = [] }: Heat, p: Place, look: Look) {
  ctx.font = `${12 * p.px}px ${look.font}`
  ctx.textAlign = 'left'
  ctx.textBaseline = 'middle'
  const height = (p.height / rows.length) * 0.86
  for (const [r, row] of rows.entries()) {
    for (let from = 0, to = 1; from < row.length; to++) {
      if (to < row.length && row[to] === row[from]) continue
      const [state, left, right] = [states[row[from] ?? -1], Math.round(p.x(from - 0.5)), Math.round(p.x(to - 0.5))]
      from = to
      if (!state) continue
      const [top, width] = [p.y(r + 0.5) - height / 2, Math.max(1, right - left)]
      ctx.fillStyle = look.colour(state.colour)
      // The text needs a pale background, and the edge has the colour of the legend.
      ctx.globalAlpha = 0.4
      ctx.fillRect(left, top, width, height)
      ctx.globalAlpha = 1
      ctx.fillRect(left, top + height - 3 * p.px, width, 3 * p.px)
      ctx.fillStyle = look.text
      if (height > 16 * p.px && width > 20 * p.px && ctx.measureText(state.text).width + 8 * p.px < width)
        ctx.fillText(state.text, left + 4 * p.px, top + height / 2 - p.px)
    }
  }
}

/** edgesOf returns the visible ends of a shade. The second is the smaller one if none of it is visible. */
function edgesOf(shade: Shade, sheet: Sheet, p: Place): [number, number] {
  return [Math.round(Math.max(p.left, xAt(shade.start, sheet, p))), Math.round(Math.min(p.left + p.width, xAt(shade.end, sheet, p)))]
}

function paintShade(ctx: Canvas, shade: Shade, sheet: Sheet, p: Place, look: Look) {
  const [from, to] = edgesOf(shade, sheet, p)
  if (to < from) return
  ctx.fillStyle = shade.colour ? look.colour(shade.colour) : look.dim
  ctx.globalAlpha = shade.colour ? 0.16 : 0.1
  ctx.fillRect(from, p.top, to - from, p.height)
  // The edges keep a short range visible.
  ctx.globalAlpha = 0.5
  if (from > p.left) ctx.fillRect(from, p.top, p.px, p.height)
  if (to < p.left + p.width) ctx.fillRect(to, p.top, p.px, p.height)
  ctx.globalAlpha = 1
}

/** labelShade writes the label of a shade at its right end, if it fits. */
function labelShade(ctx: Canvas, shade: Shade, sheet: Sheet, p: Place, look: Look) {
  const [from, to] = edgesOf(shade, sheet, p)
  if (!shade.label || ctx.measureText(shade.label).width + 16 * p.px > to - from) return
  paintLabel(ctx, shade.label, [to - 8 * p.px, p.top + 20 * p.px], p, look.dim, look.back)
}

/** labelThreshold writes the label of a threshold at its right end, or at the edge beyond which it lies. */
function labelThreshold(ctx: Canvas, { line, label, colour }: Threshold, p: Place, look: Look) {
  const value = typeof line === 'number' ? line : line.findLast(drawable)
  if (!label || !drawable(value)) return
  const y = p.y(value)
  const away = y < p.top ? ' ↑' : y > p.top + p.height ? ' ↓' : ''
  // The label hides what is behind it, which must not be the last values of a series that fires.
  const below = label.startsWith('>') && y + 20 * p.px <= p.top + p.height
  const bottom = Math.min(p.top + p.height - 2 * p.px, Math.max(p.top + 17 * p.px, below ? y + 18 * p.px : y - 3 * p.px))
  paintLabel(ctx, label + away, [p.left + p.width - 4 * p.px, bottom], p, colour ? look.text : look.bad, look.back)
}

function paintLabel(ctx: Canvas, text: string, [right, bottom]: [number, number], p: Place, colour: string, back: string) {
  const width = ctx.measureText(text).width + 6 * p.px
  ctx.fillStyle = back
  ctx.fillRect(right + 3 * p.px - width, bottom - 15 * p.px, width, 16 * p.px)
  ctx.fillStyle = colour
  ctx.fillText(text, right, bottom)
}
