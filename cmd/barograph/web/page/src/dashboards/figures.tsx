// The panels that reduce each series to one value: stats, gauges and bar gauges.
import { useLayoutEffect, useRef } from 'preact/hooks'
import { SplitName } from '../chart/legend'
import { splitNames } from '../chart/names'
import { Meter, type Tone } from '../ui/marks'
import type { BodyProps } from './body'
import { toneOf } from './colours'
import { shareOf, thresholdsOf } from './display'
import { timeOf } from './frames'
import { text } from './json'
import { Linked } from './links'
import { type Reduced, reducedOf } from './reduced'

function figuresOf({ panel, frames, scope }: BodyProps) {
  const all = reducedOf(frames, panel, scope)
  return all.map((reduced, key) => {
    const { field, value, scale, colour } = reduced
    const steps = thresholdsOf(field.config, scale)
    const tone = toneOf(colour)
    // Colour alone must not say that a threshold has been crossed. What red means is up to the dashboard, so only the limit is named.
    const crossed = (tone === 'bad' || tone === 'warn') && !reduced.mapped && steps.some((s) => toneOf(s.colour) !== tone)
    const named = all.length > 1 || !!field.config.displayName
    const share = shareOf(Number(value ?? scale.min), scale)
    return {
      ...reduced,
      key,
      scope,
      text: reduced.text || 'No data',
      tone,
      limit: crossed ? reduced.threshold : undefined,
      steps,
      named,
      share,
    }
  })
}

type Figure = ReturnType<typeof figuresOf>[number]

function Value({ figure, asName, plain }: { figure: Figure; asName?: boolean; plain?: boolean }) {
  const shown = asName ? figure.name : figure.text
  return (
    <span class={`dash-value ${plain ? '' : (figure.tone ?? '')}`} title={shown}>
      <Linked spot={figure} scope={figure.scope}>
        {shown}
      </Linked>
      {figure.limit && !plain && !asName && <small title="The threshold that sets this colour"> {figure.limit}</small>}
    </span>
  )
}

const Name = ({ name }: { name: string }) => (
  <span class="dash-label" title={name}>
    {name}
  </span>
)

/** scrollable lets the keyboard scroll a list that may not fit into its panel. */
const scrollable = (count: number) => (count > 1 ? { tabIndex: 0 } : {})

export function Stats(props: BodyProps) {
  const { colorMode = 'value', graphMode = 'area', textMode = 'auto' } = props.panel.options
  const figures = figuresOf(props)
  const [asName, plain] = [textMode === 'name', colorMode === 'none']
  // All values of a panel have the font size at which the longest fits.
  const length = Math.max(...figures.map((f) => (asName ? f.name.length : f.text.length + (f.limit && !plain ? f.limit.length * 0.7 : 0))))
  return (
    <div class="dash-tiles" style={{ '--length': length }} {...scrollable(figures.length)}>
      {figures.map((f) => (
        <div key={f.key} class={`dash-tile ${text(colorMode).startsWith('background') ? `filled ${f.tone ?? ''}` : ''}`}>
          {graphMode === 'area' && f.row === undefined && <Sparkline of={f} tone={plain ? undefined : f.tone} />}
          {(textMode === 'value_and_name' || (textMode === 'auto' && f.named)) && <Name name={f.name} />}
          <Value figure={f} asName={asName} plain={plain} />
        </div>
      ))}
    </div>
  )
}

function Sparkline({ of: { frame, field }, tone }: { of: Reduced; tone?: Tone }) {
  const times = timeOf(frame)?.values.map(Number) ?? []
  const points = times.flatMap((t, i) => (Number.isFinite(field.values[i]) ? { t, v: Number(field.values[i]) } : []))
  // The rows of a table are no line.
  if (points.length < 2 || times.some((t, i) => t <= (times[i - 1] ?? -Infinity))) return null
  const [x, y] = [points.map((p) => p.t), points.map((p) => p.v)].map((all) => ({ min: Math.min(...all), max: Math.max(...all) }))
  const line =
    x && y ? points.map(({ t, v }) => `${(shareOf(t, x) * 100).toFixed(1)},${(90 - shareOf(v, y) * 85).toFixed(1)}`).join(' ') : ''
  return (
    <svg class={`dash-spark ${tone ?? ''}`} viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <polygon points={`0,100 ${line} 100,100`} />
      <polyline points={line} />
    </svg>
  )
}

/** arc is a part of a gauge's scale, which covers 220 degrees around the origin. */
function arc(radius: number, from: number, to: number): string {
  const point = (share: number) => {
    const angle = ((share * 220 - 110) * Math.PI) / 180
    return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`
  }
  return `M${point(from)}A${radius} ${radius} 0 ${(to - from) * 220 > 180 ? 1 : 0} 1 ${point(to)}`
}

export function Gauges(props: BodyProps) {
  const figures = figuresOf(props)
  return (
    <div class="dash-tiles" {...scrollable(figures.length)}>
      {figures.map((f) => (
        <div key={f.key} class="dash-tile">
          <svg class="dash-gauge" viewBox="-52 -52 104 72" role="img" aria-label={`${f.text} ${f.limit ?? ''}`.trim()}>
            <path d={arc(41, 0, 1)} class="track" />
            <path d={arc(41, 0, f.share)} class={f.tone ?? 'info'} style={{ stroke: f.blend }} />
            {props.panel.options.showThresholdMarkers !== false &&
              f.steps.map((s, i) => (
                <path
                  key={s.value}
                  d={arc(49, shareOf(s.value, f.scale), shareOf(f.steps[i + 1]?.value ?? Infinity, f.scale))}
                  class={`marker ${toneOf(s.colour) ?? 'track'}`}
                />
              ))}
            <text y="8" font-size={Math.min(19, 105 / f.text.length)}>
              {f.text}
            </text>
          </svg>
          {f.named && <Name name={f.name} />}
          <span class="dash-links-corner">
            <Linked spot={f} scope={f.scope} />
          </span>
        </div>
      ))}
    </div>
  )
}

/** useTightLayout gives an element the class is-tight whenever its content would overflow without it. */
function useTightLayout() {
  const ref = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    const element = ref.current
    if (!element) return
    const fit = () => {
      element.classList.remove('is-tight')
      const overflows = element.scrollHeight > element.clientHeight || element.scrollWidth > element.clientWidth
      element.classList.toggle('is-tight', overflows)
    }

    // An observer also reports the first size. The border box does not change when a scroll bar appears.
    const observer = new ResizeObserver(fit)
    observer.observe(element, { box: 'border-box' })
    return () => observer.disconnect()
  })
  return ref
}

export function BarGauges(props: BodyProps) {
  const figures = figuresOf(props)
  const names = splitNames(figures.map((f) => f.name))
  const ref = useTightLayout()
  return (
    <div class="dash-bars" ref={ref} {...scrollable(figures.length)}>
      {figures.map((f, i) => (
        <div key={f.key} style={{ '--accent-fill': f.blend }}>
          <span class="dash-label" title={f.name}>
            <SplitName parts={names[i] ?? []} />
          </span>
          <Meter label={f.name} share={f.share} tone={(!f.blend && f.tone) || 'info'} />
          <Value figure={f} plain={!f.limit} />
        </div>
      ))}
    </div>
  )
}
