import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { ago, showTime } from '../app/time'
import { Snippet } from '../status/snippet'
import { Card, EmptyState } from '../ui/card'
import { Badge, type Tone } from '../ui/marks'
import './problems.css'
import { type Problem, useProblems } from './problemlist'
import { remedyParts } from './remedy'

/** problemTones has the colour of each severity. */
export const problemTones: Record<Problem['severity'], Tone> = { critical: 'bad', warning: 'warn', info: 'info' }

/** Problems are all that is wrong, the gravest first, each with what mends it. */
export function Problems() {
  return <Loaded asked={useProblems()}>{(problems) => <List problems={problems} />}</Loaded>
}

function List({ problems }: { problems: Problem[] }) {
  useSetting(utc)
  if (problems.length === 0)
    return (
      <Card>
        <EmptyState icon="check" title="No problems detected.">
          Nodes continuously check their disks, memory, clocks, configuration and replication. Anything that needs attention appears here,
          with a remedy.
        </EmptyState>
      </Card>
    )
  return (
    <ol class="problems stack">
      {problems.map((p) => (
        <Item key={p.id + p.node + p.text} problem={p} />
      ))}
    </ol>
  )
}

function Item({ problem: p }: { problem: Problem }) {
  const since = Date.parse(p.since)
  return (
    <li id={p.id} class={`card problems-${p.severity}`}>
      <div class="problems-head">
        <Badge tone={problemTones[p.severity]}>{p.severity}</Badge>
        <code>{p.id}</code>
        {p.node && <span>on {p.node}</span>}
        <span class="problems-since" title={p.since}>
          Since {showTime(since)} ({ago(since)})
        </span>
      </div>
      <p class="problems-text">{p.text}</p>
      <p>{linked(p.mend)}</p>
      {p.command && <Snippet text={p.command} label="the command" />}
    </li>
  )
}

/** linked makes links of the pages that a remedy names. */
function linked(remedy: string) {
  return remedyParts(remedy).map(({ text, page }) => (page ? <a href={hrefTo(page)}>{text}</a> : text))
}
