import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Loaded, Search } from '../app/parts'
import { Card, EmptyState } from '../ui/card'
import { found } from './found'
import { CopyButton } from './snippet'
import { useSearch } from './search'
import './status.css'
import { ofThisNode } from './title'
import { coloured } from './yaml'

// More lines than these have no colours, so that each key of a search is answered at once.
const most = 5000
// The node may be reloaded at any time.
const refreshInterval = 5000

/** Configuration is the file in force, with its defaults. */
export function Configuration() {
  const [search, set] = useSearch('config')
  const asked = useAsk<{ yaml: string }>('api/v1/status/config', {}, refreshInterval)
  return (
    <Card title={ofThisNode('Configuration')}>
      <div class="row status-tools">
        <Search label="Search the configuration" value={search} onChange={set} />
        {asked.data && <CopyButton text={asked.data.yaml} label="Copy the configuration" />}
      </div>
      <Loaded asked={asked}>{({ yaml }) => <Lines yaml={yaml} search={search} />}</Loaded>
    </Card>
  )
}

function Lines({ yaml, search }: { yaml: string; search: string }) {
  const colours = useMemo(() => coloured(yaml), [yaml])
  const lines = useMemo(() => found(yaml, search), [yaml, search])
  if (!lines.length) return <EmptyState icon="search" title="No lines match your search." />
  return (
    <pre class="configuration">
      {lines.map(({ line, at, hit }) => {
        const text = lines.length > most ? line : colours[at]!.map(({ text, kind }) => (kind ? <span class={'yaml-' + kind}>{text}</span> : text))
        return (
          <span class="configuration-line" style={{ '--indent': /^[ -]*/.exec(line)![0].length }}>
            {hit ? <mark>{text}</mark> : text}
            {'\n'}
          </span>
        )
      })}
    </pre>
  )
}
