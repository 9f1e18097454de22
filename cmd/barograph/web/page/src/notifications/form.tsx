import { useState } from 'preact/hooks'
import { useAction } from '../app/action'
import { ask, change } from '../app/api'
import { type Asked, useAsk } from '../app/asked'
import { nodeNow } from '../app/clock'
import { Loaded } from '../app/parts'
import { go, hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { showTime } from '../app/time'
import { user } from '../app/user'
import type { Labels } from '../app/words'
import { plural } from '../status/plural'
import { Card } from '../ui/card'
import { Chips } from '../ui/marks'
import { refreshInterval, type Silence } from './api'
import { beginEdit, type Draft, lastAuthor, newDraft, type Purpose, periodOf } from './draft'
import { showMatchers } from './matchers'

/** Preview is what the node says that a silence would mute. */
interface Preview {
  owner?: string
  /** Why the matchers would be refused. */
  problem?: string
  /** The ID of another active silence with the same owner and matchers. */
  identical?: string
  total: number
  /** The first of them. */
  alerts: { id: string; labels: Labels }[]
}

interface Props {
  purpose: Purpose
  /** The silence to edit or recreate, in its latest known state. */
  old?: Silence
  /** The texts that a link has for a new silence. */
  linked: { matchers: string; comment: string }
  /** It loads the silences again. */
  refresh(): void
  /** It opens the form anew. */
  restart(): void
}

const titles: Record<Purpose, string> = { create: 'New silence', edit: 'Extend or change the silence', recreate: 'Recreate the silence' }

/** requestKey lets a form create at most one silence. It is kept in the browser's history, so it also outlasts Back and a reload. */
function requestKey(): string {
  if (!history.state?.requestKey) history.replaceState({ requestKey: crypto.getRandomValues(new Uint32Array(4)).join('-') }, '')
  return history.state.requestKey
}

/** noteAttempt keeps a draft with the requestKey, and reports whether all attempts with that key have had the same one. */
function noteAttempt(draft: Draft): boolean {
  const attempts = new Set([...(history.state?.attempts ?? []), JSON.stringify(draft)])
  history.replaceState({ ...history.state, attempts: [...attempts] }, '')
  return attempts.size === 1
}

/** checkEarlier throws unless the silence that an earlier attempt has saved is in force, and is known to be what the form shows. */
async function checkEarlier(id: string, isSameDraft: boolean) {
  const silence = (await ask<Silence>(`api/v2/silence/${id}`).catch(() => undefined))?.data
  if (silence && silence.status.state !== 'expired' && isSameDraft) return
  const details = silence ? `: ${showMatchers(silence.matchers)}, until ${showTime(Date.parse(silence.endsAt))}` : ''
  throw new Error(`This attempt has changed nothing, because an earlier one had already saved a silence${details}.`)
}

/** useDraft has the state of the form, and sends it. */
function useDraft({ purpose, old, linked, refresh }: Props) {
  const [edited] = useState(() => (purpose === 'edit' && old ? beginEdit(old, nodeNow()) : undefined))
  const [draft, setDraft] = useState(
    () => edited?.draft ?? newDraft(old ? showMatchers(old.matchers) : linked.matchers, old?.comment ?? linked.comment),
  )

  const [key] = useState(requestKey)
  const [earlier, setEarlier] = useState<string>()
  const save = async () => {
    const period = periodOf(draft, nodeNow(), edited)
    if ('field' in period) throw new Error(period.text)
    const json = {
      id: old?.id,
      ifUpdatedAt: edited?.silence.updatedAt,
      requestKey: key,
      matchersText: draft.matchers,
      startsAt: new Date(period.start),
      endsAt: new Date(period.end),
      createdBy: draft.createdBy,
      comment: draft.comment,
      annotations: old?.annotations,
    }
    const isSameDraft = noteAttempt(draft)
    const saved = await change<{ silenceID: string; repeated?: boolean }>('POST', 'api/v2/silences', { json }).finally(refresh)
    if (!edited) lastAuthor.set(draft.createdBy)
    if (saved.repeated) {
      setEarlier(saved.silenceID)
      await checkEarlier(saved.silenceID, isSameDraft)
    }

    // The list takes the form's place in the browser's history, unless the user has gone elsewhere meanwhile.
    if (history.state?.requestKey === key) go('silences', { search: saved.silenceID }, true)
    if (saved.repeated) return 'An earlier attempt had already saved this silence, so this one has changed nothing.'
    return `Saved the silence, which ends at ${showTime(period.end)}.`
  }
  return { draft, setDraft, edited, key, earlier, save }
}

/** SilenceForm creates or changes a silence, and shows the alerts that it would mute. */
export function SilenceForm(props: Props) {
  useSetting(utc)
  const { purpose, old, restart } = props
  const { draft, setDraft, edited, key, earlier, save } = useDraft(props)
  const { run, pending, error } = useAction('Save the silence', { id: key, form: true })
  const hasMatchers = draft.matchers.trim() !== ''
  const path = hasMatchers ? 'api/v2/silences/preview' : undefined
  const preview = useAsk<Preview>(path, { matchersText: draft.matchers, id: old?.id }, refreshInterval)

  const period = periodOf(draft, nodeNow(), edited)
  const mistakes: Partial<Draft> = { matchers: preview.data?.problem, ...('field' in period && { [period.field]: period.text }) }
  const later = 'start' in period && period.start > nodeNow() ? period.start : undefined
  const hasEnded = !!edited && old?.status.state === 'expired'
  const hasChanged = !!edited && old?.updatedAt !== edited.silence.updatedAt
  const isBlocked = pending || hasEnded || hasChanged || Object.values(mistakes).some(Boolean)

  const field = (name: keyof Draft, label: string, placeholder: string, hint?: string) => (
    <label class={`field silences-${name}`}>
      <span>{label}</span>
      <input
        name={name}
        value={draft[name]}
        placeholder={placeholder}
        required={name === 'matchers' || (name === 'comment' && !edited)}
        aria-invalid={!!mistakes[name]}
        autocomplete="off"
        spellcheck={name === 'comment'}
        onInput={(e) => setDraft((d) => ({ ...d, [name]: e.currentTarget.value }))}
      />
      {(mistakes[name] ?? hint) && <span class={mistakes[name] ? 'bad' : 'dim'}>{mistakes[name] ?? hint}</span>}
    </label>
  )
  const submit = (e: Event) => {
    e.preventDefault()
    if (!isBlocked) void run(save)
  }
  return (
    <div class="stack">
      <Card title={titles[purpose]}>
        {!pending && (hasEnded || hasChanged) && <Conflict hasEnded={hasEnded} restart={restart} />}
        <form class="silences-form" onSubmit={submit}>
          {field('matchers', 'Matchers', 'alertname="DiskFull", instance=~"web-.*"', effectOf(preview, later))}
          {field('start', 'Start', 'now')}
          {field('length', 'Duration', '2h', 'end' in period ? `until ${showTime(period.end)}` : undefined)}
          {field('createdBy', 'Created by', 'Your name')}
          {field('comment', 'Comment', 'Why are these alerts expected?')}
          <div class="row">
            <button type="submit" class="silences-save" aria-disabled={isBlocked}>
              {pending ? 'Saving…' : edited ? 'Save' : 'Create silence'}
            </button>
            {!pending && (
              <a class="button" href={hrefTo('silences')}>
                Cancel
              </a>
            )}
          </div>
        </form>
        {!pending && !earlier && preview.data?.identical && <Identical id={preview.data.identical} />}
        {error && (
          <p role="alert" class="notice bad">
            {error} {earlier && <a href={hrefTo('silences', { search: earlier })}>Show the saved silence</a>}
          </p>
        )}
      </Card>
      <Card title={later ? 'Alerts that this silence will mute if they still fire at its start' : 'Alerts that this silence will mute'}>
        {hasMatchers && !mistakes.matchers ? (
          <Loaded asked={preview}>{(found) => <Matches preview={found} />}</Loaded>
        ) : (
          <p class="dim">Enter valid matchers to see which alerts the silence would mute.</p>
        )}
      </Card>
    </div>
  )
}

function Identical({ id }: { id: string }) {
  return (
    <p role="status" class="notice warn">
      An active silence already has these matchers. The alerts stay muted until both have ended.{' '}
      <a href={hrefTo('silences', { search: id })}>Show that silence</a>
    </p>
  )
}

function Conflict({ hasEnded, restart }: { hasEnded: boolean; restart(): void }) {
  return hasEnded ? (
    <p role="alert" class="notice warn">
      This silence has ended or been replaced, so it cannot be changed. <a href={hrefTo('silences')}>Show all silences</a>
    </p>
  ) : (
    <p role="alert" class="notice warn">
      This silence has been changed since you opened it.{' '}
      <button type="button" onClick={restart}>
        Edit its current version
      </button>
    </p>
  )
}

/** effectOf sums up a preview. It always has a text, so that the fields below it stay in place while the matchers are typed. */
function effectOf({ data, loading, error }: Asked<Preview>, later?: number): string {
  if (error) return 'It is unknown which alerts this mutes.'
  if (!data) return loading ? 'Finding the alerts…' : 'An alert is muted if it satisfies all of them.'
  const count = plural(data.total, 'firing alert')
  const effect = later ? `Mutes nothing until ${showTime(later)}. Matches ${count} now.` : `Mutes ${count} now.`
  if (!data.owner) return effect
  return `${effect} It belongs to ${data.owner}, and covers only the alerts that ${user.scope ? 'you' : 'this user'} can see.`
}

function Matches({ preview: { total, alerts } }: { preview: Preview }) {
  return (
    <>
      <p role="status">
        {total ? plural(total, 'firing alert') : 'No firing alert matches.'}
        {total > alerts.length && `, of which ${alerts.length} are shown`}
      </p>
      {alerts.map(({ id, labels: { alertname, ...labels } }) => (
        <div key={id} class="silences-match">
          <b>{alertname}</b> <Chips labels={Object.entries(labels)} />
        </div>
      ))}
    </>
  )
}
