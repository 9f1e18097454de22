import { useEffect, useRef, useState } from 'preact/hooks'
import { hrefTo } from '../app/place'
import { Popover } from '../ui/controls'
import { Icon } from '../ui/icon'
import { FileLink } from './links'
import type { Summary } from './list'
import type { Link } from './model'
import { changed, type Resolved, variableParams } from './state'
import { writeInterval } from './times'
import { all, type Choice, searchOptions } from './variables'

const intervals = [5e3, 10e3, 30e3, 60e3, 300e3, 900e3, 3600e3]

export function Refresh({ every, onRefresh, onChange }: { every?: number; onRefresh(): void; onChange(interval: string): void }) {
  const offered = [...new Set(every ? [...intervals, every] : intervals)].sort((a, b) => a - b).map(writeInterval)
  return (
    <div class="joined">
      <button type="button" class="square" aria-label="Refresh" title="Refresh" onClick={onRefresh}>
        <Icon name="refresh" />
      </button>
      <select
        aria-label="Refresh interval"
        title="Refresh interval"
        value={every ? writeInterval(every) : 'off'}
        onChange={(e) => onChange(e.currentTarget.value)}
      >
        <option value="off">Off</option>
        {offered.map((interval) => (
          <option key={interval}>{interval}</option>
        ))}
      </select>
    </div>
  )
}

interface PickerProps {
  choice: Choice
  onChange(values: string[]): void
}

const firstOf = ({ options, values: [value] }: Choice) =>
  (value === all ? 'All' : (options.find((o) => o.value === value)?.text ?? value)) || 'None'

export const summaryOf = (choice: Choice): string => firstOf(choice) + (choice.values.length > 1 ? ` +${choice.values.length - 1}` : '')

export function VariablePicker({ choice, onChange }: PickerProps) {
  const { variable, values } = choice
  if (variable.type === 'textbox') return <TextBox choice={choice} onChange={onChange} />
  return (
    <Popover
      label={variable.label}
      class="dash-variable"
      button={
        <>
          <span class="dim">{variable.label}</span>
          <b>{firstOf(choice)}</b>
          {values.length > 1 && <span>+{values.length - 1}</span>}
          <Icon name="down" />
        </>
      }
    >
      {(close) => <Options choice={choice} onChange={onChange} close={close} />}
    </Popover>
  )
}

/** TextBox keeps what is being typed when the dashboard is refreshed. */
function TextBox({ choice: { variable, values }, onChange }: PickerProps) {
  const [typed, setTyped] = useState(values[0] ?? '')
  useEffect(() => setTyped(values[0] ?? ''), [values[0]])
  return (
    <label class="row" title={variable.description}>
      <span class="dim">{variable.label}</span>
      <input value={typed} onInput={(e) => setTyped(e.currentTarget.value)} onChange={(e) => onChange([e.currentTarget.value])} />
    </label>
  )
}

const maxShown = 200

function Options({ choice: { variable, options, values, failed }, onChange, close }: PickerProps & { close(): void }) {
  const [search, setSearch] = useState('')
  // Checkboxes respond at once, while the variables that depend on this one are still being queried.
  const [selected, setSelected] = useState(values)
  const [unlisted] = useState(() => values.filter((v) => v !== all && !options.some((o) => o.value === v)))
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => field.current?.focus(), [])
  const offered = [
    ...(variable.includeAll ? [{ text: 'All', value: all }] : []),
    ...unlisted.map((v) => ({ text: v, value: v })),
    ...options,
  ]
  const found = searchOptions(offered, search.trim())
  const only = (value: string) => {
    close()
    onChange([value])
  }
  const toggle = (value: string) => {
    const others = selected.filter((v) => v !== value && v !== all)
    const next = value === all ? [] : selected.includes(value) ? others : [...others, value]
    const kept = next.length ? next : variable.includeAll ? [all] : [value]
    setSelected(kept)
    onChange(kept)
  }
  return (
    <>
      {variable.description && <span class="dim dash-about">{variable.description}</span>}
      <input
        ref={field}
        type="search"
        aria-label={`Search ${variable.label}`}
        placeholder="Search"
        value={search}
        onInput={(e) => setSearch(e.currentTarget.value)}
        onKeyDown={(e) => {
          if (e.key !== 'Enter' || !search.trim()) return
          e.preventDefault() // The key would also press the button that gets the focus.
          only(found[0]?.value ?? search.trim())
        }}
      />
      <div class="dash-options">
        {found.slice(0, maxShown).map(({ text, value }) =>
          variable.multi ? (
            <label key={value}>
              <input type="checkbox" checked={selected.includes(value)} onChange={() => toggle(value)} />
              {text || '(empty)'}
            </label>
          ) : (
            <button key={value} type="button" aria-pressed={selected.includes(value)} onClick={() => only(value)}>
              {text || '(empty)'}
            </button>
          ),
        )}
      </div>
      {failed && <span class="dim">The values could not be loaded. Type one and press Enter.</span>}
      {found.length === 0 && !failed && (
        <span class="dim">{search ? 'No values match. Press Enter to use this text.' : 'No values were found.'}</span>
      )}
      {found.length > maxShown && <span class="dim">Search to see the other {found.length - maxShown} values.</span>}
    </>
  )
}

interface LinksProps {
  links: Link[]
  resolved: Resolved
  time: { from: string; to: string }
  others?: Summary[]
}

/** Links is the menu with a dashboard's links. */
export function Links({ links, resolved, time, others = [] }: LinksProps) {
  const variables = variableParams(resolved.choices)
  const items = links.flatMap((link) => {
    const kept = { ...(link.keepTime && time), ...(link.includeVars && variables) }
    const more = changed(new URLSearchParams(), kept).toString()
    if (link.url !== undefined) return [<FileLink key={link.url} link={link} scope={resolved.scope} more={more} />]
    return others
      .filter((d) => link.tags.every((tag) => d.tags.includes(tag)))
      .map((d) => (
        <a key={d.uid} href={hrefTo('dashboards', changed(new URLSearchParams({ uid: d.uid }), kept))}>
          {d.title}
        </a>
      ))
  })
  if (!items.length) return null
  return (
    <div class="dash-links">
      <Popover
        label="Links"
        class="plain"
        button={
          <>
            Links <Icon name="down" />
          </>
        }
      >
        {() => <div class="dash-options">{items}</div>}
      </Popover>
    </div>
  )
}
