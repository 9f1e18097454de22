import { type Answer, ask, NoResponse } from '../app/api'
import { type Asked, askedOf, poll, type State } from '../app/asked'
import { Store, useStore } from '../app/store'
import { may } from '../app/user'
import { nodeUrl, shellWord } from '../status/snippet'

/** Problem is one thing that is wrong, in the words of the node. The command belongs to the end of mend. */
export interface Problem {
  id: string
  severity: 'critical' | 'warning' | 'info'
  since: string
  node: string
  text: string
  mend: string
  command: string
  muted?: boolean
}

const path = 'api/v1/status/problems'
const refreshInterval = 5000
// This request is how the page notices that its node has died, so it waits less than others.
const timeout = 4000

const problems = new Store<State<Problem[]>>({ loading: false })
let refresh = () => {}

async function request(_now: number, cancelled: AbortSignal): Promise<Answer<Problem[]>> {
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(timeout)])
  try {
    const answer = await ask<{ problems: Problem[] }>(path, {}, { signal })
    // The node may not know the address at which the user reaches it.
    const withOwnUrl = (p: Problem) => ({ ...p, command: p.command.replace(/ --url=.*$/s, () => ` --url=${shellWord(nodeUrl)}`) })
    return { ...answer, data: answer.data.problems.map(withOwnUrl) }
  } catch (e) {
    throw signal.aborted ? new NoResponse() : e
  }
}

/** watchProblems requests the problems for as long as the page is open. It resolves when the first request has ended. */
export function watchProblems(): Promise<void> {
  if (!may(path)) return Promise.resolve()
  return new Promise((resolve) => {
    refresh = poll(request, refreshInterval, (state) => {
      problems.set(state)
      if (!state.loading) resolve()
    }).run
  })
}

/** useProblems returns the problems that the page's node reports, the most severe first. All components share one request. */
export const useProblems = (): Asked<Problem[]> => askedOf(useStore(problems), refresh)
