import { colourOf, paintByName } from '../chart/colours'
import { Swatch } from '../chart/tooltip'
import { format } from '../units/units'
import type { BodyProps } from './body'
import { seriesColour } from './colours'
import { colourMode } from './display'
import { Linked } from './links'
import { reducedOf } from './reduced'
import { isHiddenFrom } from './series'

/** Pie always has a legend with values and shares, since a slice has no room for them. */
export function Pie({ panel, title, frames, scope, colours }: BodyProps) {
  const all = reducedOf(frames, panel, scope)
  const painted = paintByName(
    all.map((r) => r.name),
    colours,
  )
  const slices = all.map((r, i) => ({
    ...r,
    key: i,
    size: Number.isFinite(r.value) && !isHiddenFrom(r.field, 'viz') ? Math.max(0, Number(r.value)) : 0,
    paint: ((colourMode(r.field.config) || r.mapped) && seriesColour(r.colour)) || colourOf(painted[i] ?? i),
  }))
  const { sort = 'desc', pieType } = panel.options
  if (sort !== 'none') slices.sort((a, b) => (sort === 'asc' ? a.size - b.size : b.size - a.size))
  const total = slices.reduce((sum, s) => sum + s.size, 0)
  // A slice is a dash on a circle whose stroke is as wide as the ring. It reaches to the top, below the later slices, so there are no seams.
  const ring = pieType === 'donut' ? 20 : 50
  let before = 0
  return (
    <div class="dash-pie">
      <svg viewBox="-50 -50 100 100" role="img" aria-label={`${title}: pie chart`}>
        {!total && <circle r={50 - ring / 2} stroke-width={ring} stroke="var(--line)" />}
        {slices.map(({ key, name, text, size, paint }) => {
          const from = before / total
          before += size
          return (
            size > 0 && (
              <circle
                key={key}
                r={50 - ring / 2}
                stroke-width={ring}
                stroke-dasharray={`${(1 - from) * Math.PI * (100 - ring)} 999`}
                transform={`rotate(${from * 360 - 90})`}
                style={{ stroke: paint }}
              >
                <title>{`${name}: ${text}`}</title>
              </circle>
            )
          )
        })}
      </svg>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it must be possible to scroll with the keyboard. */}
      <div tabIndex={0}>
        <table>
          <tbody>
            {slices.map((s) => (
              <tr key={s.key} hidden={isHiddenFrom(s.field, 'legend')} class={isHiddenFrom(s.field, 'viz') ? 'is-hidden' : undefined}>
                <th scope="row">
                  <Swatch colour={s.paint} />{' '}
                  <Linked spot={s} scope={scope}>
                    {s.name}
                  </Linked>
                </th>
                <td class="number">{s.text}</td>
                <td class="number dim">{total > 0 && !isHiddenFrom(s.field, 'viz') && format(s.size / total, 'percentunit', 1)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </div>
  )
}
