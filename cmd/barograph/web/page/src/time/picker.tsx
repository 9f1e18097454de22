import { useId, useState } from 'preact/hooks'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { Popover } from '../ui/controls'
import { Icon } from '../ui/icon'
import './picker.css'
import { moved, type Range, rangeName, readRange, wider } from './times'

const [minute, hour, day] = [60e3, 3600e3, 86400e3]
const presets = [5 * minute, 15 * minute, 30 * minute, hour, 3 * hour, 6 * hour, 12 * hour, day, 2 * day, 7 * day, 30 * day, 90 * day]

interface TimePickerProps {
  range: Range
  /** The new range always has the key `end`, so it can be spread over the old one. */
  onChange(range: Range): void
}

/** TimePicker chooses a time range, moves it, and zooms out. */
export function TimePicker({ range, onChange }: TimePickerProps) {
  const inUTC = useSetting(utc)
  const set = (r: Range) => onChange({ range: r.range, end: r.end })
  return (
    <div class="joined timepicker">
      <button type="button" class="square" aria-label="Earlier" title="Earlier" onClick={() => set(moved(range, -1, Date.now()))}>
        <Icon name="left" />
      </button>
      <Popover
        label="Time range"
        class="timepicker-name"
        button={
          <>
            <Icon name="clock" />
            <span>{rangeName(range, Date.now())}</span>
            {inUTC && <small class="dim">UTC</small>}
            <Icon name="down" />
          </>
        }
      >
        {(close) => (
          <Choices
            key={`${range.range} ${range.end}`}
            range={range}
            onChange={(r) => {
              close()
              set(r)
            }}
          />
        )}
      </Popover>
      <button
        type="button"
        class="square"
        aria-label="Later"
        title="Later"
        disabled={range.end === undefined}
        onClick={() => set(moved(range, 1, Date.now()))}
      >
        <Icon name="right" />
      </button>
      <button type="button" class="square" aria-label="Zoom out" title="Zoom out" onClick={() => set(wider(range, true, Date.now()))}>
        <Icon name="zoomOut" />
      </button>
    </div>
  )
}

function Choices({ range: current, onChange }: TimePickerProps) {
  const { range, end } = current
  const [from, setFrom] = useState(end === undefined ? showSpan(range) : showTime(end - range))
  const [to, setTo] = useState(end === undefined ? 'now' : showTime(end))
  const [error, setError] = useState('')
  const hint = useId()
  const apply = (e: Event) => {
    e.preventDefault()
    const typed = readRange(from, to, Date.now())
    if (typeof typed === 'string') setError(typed)
    else onChange(typed)
  }
  const field = (label: string, value: string, set: (text: string) => void) => (
    <label class="field">
      <span>{label}</span>
      <input
        name={label.toLowerCase()}
        value={value}
        aria-describedby={hint}
        autocomplete="off"
        spellcheck={false}
        onFocus={(e) => e.currentTarget.select()}
        onInput={(e) => set(e.currentTarget.value)}
      />
    </label>
  )
  return (
    <div class="timepicker-choices">
      <div class="timepicker-presets">
        {presets.map((ms) => (
          <button key={ms} type="button" aria-pressed={end === undefined && ms === range} onClick={() => onChange({ range: ms })}>
            {rangeName({ range: ms }, 0)}
          </button>
        ))}
      </div>
      <form onSubmit={apply}>
        {field('From', from, setFrom)}
        {field('To', to, setTo)}
        <p id={hint} class={error ? 'bad' : 'dim'} role={error ? 'alert' : undefined}>
          {error || (
            <>
              Examples: 2h ago · 21:30 · 2026-11-22 21:30
              <br />
              Time zone: {utc.get() ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone}
            </>
          )}
        </p>
        <div class="row">
          <button type="submit" class="main">
            Apply
          </button>
          <button type="button" onClick={() => onChange(wider(current, false, Date.now()))}>
            Zoom in
          </button>
          {end !== undefined && (
            <button type="button" title="Keep the length, and end now" onClick={() => onChange({ range })}>
              Now
            </button>
          )}
        </div>
      </form>
    </div>
  )
}
