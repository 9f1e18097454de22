import { Living, useNodes } from '../cluster/living'
import { useProblems } from '../cluster/problemlist'
import { Icon } from '../ui/icon'
import { NoResponse } from './api'
import './problemline.css'
import { hrefTo, usePlace } from './place'
import { useSetting, utc } from './settings'
import { showTime } from './time'

/** ProblemLine names the gravest of what is wrong, on every page. When the page's own node is silent it leads to others. */
export function ProblemLine() {
  const { data: problems = [], error, at = performance.timeOrigin } = useProblems()
  const { page } = usePlace()
  useSetting(utc)
  useNodes(30_000) // For Living, when it is too late to ask.
  if (error instanceof NoResponse)
    return (
      <div role="alert" class="problemline critical">
        <Icon name="alert" />
        <span>
          This node has not responded since {showTime(at)}, so this page may be out of date. <Living />
        </span>
      </div>
    )
  if (error)
    return (
      <div role="alert" class="problemline warning">
        <Icon name="alert" />
        <span>This node could not list its problems: {error.message}</span>
      </div>
    )
  const unmuted = problems.filter((p) => !p.muted)
  const worst = unmuted[0]
  if (!worst || page === 'problems') return null
  const more = unmuted.length - 1
  return (
    <div role="status">
      <a class={`problemline ${worst.severity}`} href={hrefTo('problems')}>
        <Icon name={worst.severity === 'info' ? 'info' : 'alert'} />
        <span class="unseen">{worst.severity}: </span>
        <span class="problemline-text">{worst.text}</span>
        <span class="problemline-more">{more > 0 ? `${more} more` : 'Details'}</span>
      </a>
    </div>
  )
}
