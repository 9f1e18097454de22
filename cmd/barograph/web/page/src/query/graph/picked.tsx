import { showTime } from '../../app/time'
import { labelsOf } from '../../chart/figure'
import type { Dot } from '../../chart/sheet'
import { Icon } from '../../ui/icon'
import { formatDigits } from '../../units/units'

/** Picked lists the exemplars that were clicked, as text to copy: a click on a value selects it. */
export function Picked({ dots, unit, onClose }: { dots: Dot[]; unit?: string; onClose(): void }) {
  return (
    <section class="graph-picked notice" aria-label="Exemplars">
      <button type="button" class="plain square" aria-label="Close the exemplars" onClick={onClose}>
        <Icon name="close" />
      </button>
      {dots.map((d) => (
        <p key={`${d.time} ${d.value}`}>
          {showTime(d.time)} <b>{formatDigits(d.value, unit, 5)}</b>{' '}
          {Object.entries(d.labels).map(([name, value]) => (
            <span key={name} class="mono">
              {name}=<Value text={value} />{' '}
            </span>
          ))}
          <span class="dim mono">{labelsOf(d.series)}</span>
        </p>
      ))}
    </section>
  )
}

function Value({ text }: { text: string }) {
  return /^https?:\/\//.test(text) ? (
    <a href={text} target="_blank" rel="noreferrer">
      {text}
    </a>
  ) : (
    <span class="graph-copy">{text}</span>
  )
}
