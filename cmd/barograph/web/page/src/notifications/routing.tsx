import { useEffect, useState } from 'preact/hooks'
import { ActionButton } from '../app/action'
import { change } from '../app/api'
import { useAsk } from '../app/asked'
import { changeLink } from '../app/narrow'
import { Loaded } from '../app/parts'
import { usePlace } from '../app/place'
import { user } from '../app/user'
import type { Labels } from '../app/words'
import { Card } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { mayChange, type Receiver } from './api'
import { NotEnabled } from './parts'

interface Route {
  /** The matchers of each route on the way. It is empty for a user with a scope. */
  path: string[]
  receiver: Receiver
  groupLabels: Labels
  groupWait: string
  groupInterval: string
  repeatInterval: string
  mutedBy: string[]
}

/** Routing shows the routes that a set of labels takes, and the receivers. */
export function Routing() {
  return user.notifies ? (
    <div class="stack">
      <Routes />
      <Receivers />
    </div>
  ) : (
    <NotEnabled />
  )
}

function Routes() {
  const linked = usePlace().params.get('labels') ?? ''
  const [typed, type] = useState(linked)
  useEffect(() => type(linked), [linked])
  const asked = useAsk<Route[]>('api/v2/routes', { matchersText: linked })
  const submit = (e: Event) => {
    e.preventDefault()
    if (typed === linked) asked.again()
    else changeLink({ labels: [typed] })
  }
  return (
    <Card title="Where does an alert go?">
      <form class="routing-form" onSubmit={submit}>
        <label class="field">
          <span>Labels of the alert, including external labels</span>
          <input
            name="labels"
            value={typed}
            placeholder='team="shop", severity="critical"'
            autocomplete="off"
            spellcheck={false}
            onInput={(e) => type(e.currentTarget.value)}
          />
        </label>
        <button type="submit">Show the route</button>
      </form>
      <Loaded asked={asked}>{(all) => all.map((r) => <OneRoute key={JSON.stringify(r)} route={r} />)}</Loaded>
    </Card>
  )
}

function OneRoute({ route: r }: { route: Route }) {
  const group = Object.entries(r.groupLabels)
  return (
    <dl class="story-facts routing-route">
      <dt>Receiver</dt>
      <dd>
        <b>{r.receiver.name}</b> <span class="dim">{r.receiver.integrationNames.join(', ') || 'notifies nobody'}</span>
      </dd>
      {!user.scope && (
        <>
          <dt>Route</dt>
          <dd>
            <code>{['root', ...r.path].join(' → ')}</code>
          </dd>
        </>
      )}
      <dt>Group</dt>
      <dd>{group.length ? <Chips labels={group} /> : 'no grouping labels'}</dd>
      <dt>Timing</dt>
      <dd>
        first after {r.groupWait}, changes every {r.groupInterval}, repeated every {r.repeatInterval}
        {r.mutedBy.length > 0 && <span class="warn">; muted now by {r.mutedBy.join(', ')}</span>}
      </dd>
    </dl>
  )
}

function Receivers() {
  const asked = useAsk<Receiver[]>('api/v2/receivers')
  const isOff = useAsk<{ sending: boolean }>('api/v2/status').data?.sending === false
  const unavailable = isOff ? 'This node sends nothing, because barograph.notifications.enabled is false.' : undefined
  return (
    <Card title={user.scope ? 'Receivers of your firing alerts' : 'Receivers'}>
      {mayChange('receivers/test') && (
        <p class="dim">{unavailable ?? 'A test sends a real message to each integration of the receiver, and then resolves it.'}</p>
      )}
      <Loaded asked={asked}>
        {(all) =>
          all.length ? (
            all.map((r) => <OneReceiver key={r.name} receiver={r} unavailable={unavailable} />)
          ) : (
            <p class="dim">There are none.</p>
          )
        }
      </Loaded>
    </Card>
  )
}

interface TestResult {
  integration: string
  error?: string
}

function OneReceiver({ receiver: r, unavailable }: { receiver: Receiver; unavailable?: string }) {
  const [results, setResults] = useState<TestResult[]>([])
  const test = async () => {
    setResults([])
    const all = await change<TestResult[]>('POST', 'api/v2/receivers/test', { json: { receiver: r.name } })
    setResults(all)
    const failed = all.filter((one) => one.error).map((one) => one.integration)
    if (failed.length) throw new Error(`${failed.join(', ')} failed.`)
    return `Sent a test to ${r.name}.`
  }
  return (
    <div class="routing-receiver">
      <div class="row">
        <span>
          <b>{r.name}</b> <span class="dim">{r.integrationNames.join(', ') || 'notifies nobody'}</span>
        </span>
        {mayChange('receivers/test') && r.integrationNames.length > 0 && (
          <ActionButton name={`Send a test to ${r.name}`} task={test} unavailable={unavailable} busy="Sending…">
            Send a test
          </ActionButton>
        )}
      </div>
      {results.map(({ integration, error }) => (
        <p key={integration}>
          <Badge tone={error ? 'bad' : 'good'}>{error ? 'test failed' : 'test sent'}</Badge> {integration} <span class="bad">{error}</span>
        </p>
      ))}
    </div>
  )
}
