import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { readSpan, showSpan } from '../app/time'
import { user } from '../app/user'
import { TimePicker } from '../time/picker'
import { Popover, Segmented, Toggle } from '../ui/controls'
import { Icon } from '../ui/icon'
import { si, unitChoices } from '../units/units'
import { type Panel, stepOf } from './panels'

interface ControlProps {
  panel: Panel
  onChange(changes: Partial<Panel>): void
}

const modes = [
  { value: 'lines', text: 'Lines' },
  { value: 'stacked', text: 'Stacked' },
  { value: 'heatmap', text: 'Heatmap' },
] as const

/** Toolbar has what is queried at the left, and how it is shown at the right. Its children are the actions at its end. */
export function Toolbar({
  panel,
  onChange,
  inferredUnit,
  children,
}: ControlProps & { inferredUnit?: string; children: ComponentChildren }) {
  return (
    <div class="row query-toolbar">
      <div class="row">
        <TimePicker range={panel} onChange={onChange} />
        <Step panel={panel} onChange={onChange} />
        <Region panel={panel} onChange={onChange} />
        <Toggle on={panel.live} onChange={(live) => onChange({ live })} title="Refresh automatically while the range ends now">
          Live
        </Toggle>
      </div>
      <div class="row">
        <Segmented label="Graph type" options={modes} value={panel.mode} onChange={(mode) => onChange({ mode })} />
        <Options panel={panel} onChange={onChange} inferredUnit={inferredUnit} />
        {children}
      </div>
    </div>
  )
}

/** Step takes effect on Enter, or when it loses the focus. */
function Step({ panel, onChange }: ControlProps) {
  const value = panel.step ? showSpan(panel.step) : ''
  const [typed, setTyped] = useState<string>()
  const [invalid, setInvalid] = useState(false)
  const reset = () => {
    setTyped(undefined)
    setInvalid(false)
  }
  const enter = (text: string) => {
    const step = text.trim() ? readSpan(text) || Number(text) * 1000 : undefined
    if (step !== undefined && !(step > 0 && step < Infinity)) return setInvalid(true)
    if (text !== value) onChange({ step })
    reset()
  }
  return (
    <label class="query-labelled" title="The time between two points. Leave it empty to fit the range.">
      <span>Step</span>
      <input
        name="step"
        value={typed ?? value}
        placeholder={showSpan(stepOf({ ...panel, step: undefined }))}
        aria-invalid={invalid}
        autocomplete="off"
        spellcheck={false}
        onFocus={(e) => e.currentTarget.select()}
        onInput={(e) => setTyped(e.currentTarget.value)}
        onBlur={(e) => enter(e.currentTarget.value)}
        onKeyDown={(e) => {
          if (e.key === 'Enter') enter(e.currentTarget.value)
          if (e.key === 'Escape') reset()
        }}
      />
      {invalid && (
        <span role="alert" class="notice bad">
          Enter a duration, such as 30s.
        </span>
      )}
    </label>
  )
}

function Region({ panel: { region }, onChange }: ControlProps) {
  const [own, ...others] = user.regions ?? []
  if (!others.length && !region) return null
  // A link may name several regions, or one that this node does not know.
  if (region && region !== 'all' && !others.includes(region)) others.push(region)
  return (
    <label class="query-labelled">
      <span>Region</span>
      <select name="region" value={region ?? ''} onChange={(e) => onChange({ region: e.currentTarget.value || undefined })}>
        <option value="">{own ? `${own} (local)` : 'Local'}</option>
        {others.map((name) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
        <option value="all">All regions</option>
      </select>
    </label>
  )
}

const unitName = (id: string) => unitChoices.find((u) => u.id === id)?.name ?? id

function Options({ panel, onChange, inferredUnit }: ControlProps & { inferredUnit?: string }) {
  const { unit, floor, yesterday, exemplars, mode } = panel
  const changed = [unit, floor !== undefined && mode !== 'heatmap', yesterday, exemplars].filter(Boolean).length
  const units = new Set([...unitChoices.map((u) => u.id), ...(unit ? [unit] : [])])
  const button = (
    <>
      <Icon name="settings" />
      <span class="query-wide">Options</span>
      {changed > 0 && <span class="badge info">{changed}</span>}
    </>
  )
  return (
    <Popover label="Graph options" button={button}>
      {() => (
        <>
          <label class="field">
            <span>Unit</span>
            <select name="unit" value={unit ?? ''} onChange={(e) => onChange({ unit: e.currentTarget.value || undefined })}>
              <option value="">Automatic: {unitName(inferredUnit ?? 'short')}</option>
              {[...units].map((id) => (
                <option key={id} value={id}>
                  {unitName(id)}
                </option>
              ))}
            </select>
          </label>
          {mode !== 'heatmap' && (
            <Toggle on={floor !== undefined} onChange={(on) => onChange({ floor: on ? 0 : undefined })}>
              Start the axis at {si(floor ?? 0)}
            </Toggle>
          )}
          <Toggle on={yesterday} onChange={(on) => onChange({ yesterday: on })}>
            Compare with the day before
          </Toggle>
          <Toggle on={exemplars} onChange={(on) => onChange({ exemplars: on })}>
            Show exemplars
          </Toggle>
        </>
      )}
    </Popover>
  )
}
