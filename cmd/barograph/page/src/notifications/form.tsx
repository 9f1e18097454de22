import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { Setting } from '../app/settings'
import { readSpan, readTime, showSpan, showTime } from '../app/time'
import { user } from '../app/user'
import { plural } from '../status/plural'
import { Card } from '../ui/card'
import { Chips } from '../ui/marks'
import { change, type Firing, refreshInterval, type Silence } from './api'
import { readMatchers, showMatcher, showMatchers } from './matchers'
import { useAction } from './parts'

const lastAuthor = new Setting('author', '')
const defaultLength = 2 * 3600e3
const maxPreviewed = 50

interface Props {
  /** The silence to change. Without it, the texts fill in a new one. */
  old?: Silence
  matchers: string
  comment: string
  onSaved(id: string): void
}

/** firstDraft suggests two hours, or two more than an old silence has left. */
function firstDraft({ old, matchers, comment }: Props) {
  const createdBy = user.name && user.name !== 'anonymous' ? user.name : lastAuthor.get()
  if (!old) return { matchers, start: 'now', length: showSpan(defaultLength), comment, createdBy }
  const start = Date.parse(old.startsAt)
  const left = Math.ceil((Date.parse(old.endsAt) - Math.max(start, Date.now())) / 60e3) * 60e3
  return {
    matchers: showMatchers(old.matchers),
    start: start > Date.now() ? showTime(start) : 'now',
    length: showSpan(Math.max(0, left) + defaultLength),
    comment: old.comment,
    createdBy: old.createdBy,
  }
}

/** SilenceForm creates or changes a silence, and shows the alerts that it matches. */
export function SilenceForm(props: Props) {
  const { old, onSaved } = props
  const [draft, setDraft] = useState(() => firstDraft(props))
  const { run, pending, notice, dismiss } = useAction()
  const matchers = readMatchers(draft.matchers)
  const startsNow = /^\s*(now)?\s*$/.test(draft.start)
  const start = startsNow ? Date.now() : readTime(draft.start)
  const length = readSpan(draft.length)
  const valid = typeof matchers !== 'string' && matchers.length > 0 && matchers
  const asked = useAsk<Firing[]>(valid ? 'api/v2/alerts' : undefined, { filter: valid ? valid.map(showMatcher) : [] }, refreshInterval)
  const matched = asked.error ? undefined : asked.data
  const effect = [
    matched && `Mutes ${plural(matched.length, 'firing alert')} now.`,
    user.scope && 'It covers only the alerts that you can see.',
  ]
    .filter(Boolean)
    .join(' ')
  const save = async () => {
    if (typeof matchers === 'string') throw new Error(matchers)
    if (start === undefined) throw new Error('The start must be "now", or a time such as 2026-01-31 22:00.')
    if (!length) throw new Error('The duration must be a length of time such as 30m, 2h or 1d.')
    const from = startsNow ? Date.now() : start
    // The node takes the epoch for "now" by its own clock. An active silence must keep its start, or it would be replaced.
    const startsAt = startsNow && old?.status.state === 'active' ? old.startsAt : new Date(startsNow ? 0 : start).toISOString()
    const { comment, createdBy } = draft
    const body = {
      id: old?.id,
      matchers,
      startsAt,
      endsAt: new Date(from + length).toISOString(),
      comment,
      createdBy,
      annotations: old?.annotations,
    }
    const { silenceID } = await change<{ silenceID: string }>('silences', body)
    if (!old) lastAuthor.set(createdBy)
    onSaved(silenceID)
  }
  const field = (name: keyof typeof draft, label: string, placeholder: string, hint?: ComponentChildren) => (
    <label class={`field silences-${name}`}>
      <span>{label}</span>
      <input
        name={name}
        value={draft[name]}
        placeholder={placeholder}
        required={name === 'matchers' || name === 'comment'}
        autocomplete="off"
        spellcheck={name === 'comment'}
        onInput={(e) => setDraft((d) => ({ ...d, [name]: e.currentTarget.value }))}
      />
      {hint && <span class="dim">{hint}</span>}
    </label>
  )
  const submit = (e: Event) => {
    e.preventDefault()
    run(save)
  }
  return (
    <div class="stack">
      <Card title={old ? 'Extend or change the silence' : 'New silence'}>
        <form class="silences-form" onSubmit={submit} onInput={dismiss}>
          {field('matchers', 'Matchers', 'alertname="DiskFull", instance=~"web-.*"', effect)}
          {field('start', 'Start', 'now')}
          {field('length', 'Duration', '2h', start !== undefined && length ? `until ${showTime(start + length)}` : undefined)}
          {field('createdBy', 'Created by', 'Your name')}
          {field('comment', 'Comment', 'Why are these alerts expected?')}
          <div class="row">
            <button type="submit" class="silences-save" aria-disabled={pending}>
              {old ? 'Save' : 'Create silence'}
            </button>
            <a class="button" href={hrefTo('silences')}>
              Cancel
            </a>
          </div>
        </form>
        {notice}
      </Card>
      <Card title="Alerts that this silence will mute">
        {typeof matchers === 'string' || !matchers.length ? (
          <p class="dim">{typeof matchers === 'string' ? matchers : 'Enter matchers to see which alerts the silence would mute.'}</p>
        ) : (
          <Preview asked={{ ...asked, data: matched }} />
        )}
      </Card>
    </div>
  )
}

function Preview({ asked }: { asked: Asked<Firing[]> }) {
  return (
    <Loaded asked={asked}>
      {(alerts) => (
        <>
          <p role="status">
            {alerts.length ? plural(alerts.length, 'firing alert') : 'No firing alert matches.'}
            {alerts.length > maxPreviewed && `, of which ${maxPreviewed} are shown`}
          </p>
          {alerts.slice(0, maxPreviewed).map(({ id, labels: { alertname, ...labels } }) => (
            <div key={id} class="silences-match">
              <b>{alertname}</b> <Chips labels={Object.entries(labels)} />
            </div>
          ))}
        </>
      )}
    </Loaded>
  )
}
