import { useAsk } from '../app/asked'
import { Failure, Loaded, Search } from '../app/parts'
import { Card, EmptyState } from '../ui/card'
import { Badge } from '../ui/marks'
import { has } from './found'
import { useSearch } from './search'
import './status.css'
import { ofThisNode } from './title'

/** Flags have the values in force, and a mark where the command line has changed one. */
export function Flags() {
  const [search, set] = useSearch('flags')
  const asked = useAsk<Record<string, string>>('api/v1/status/flags')
  const given = useAsk<Record<string, string>>('api/v1/status/flags', { changed: true })
  const changed = given.data ?? {}
  return (
    <Card title={ofThisNode('Flags')}>
      <div class="row status-tools">
        <Search label="Search flags" value={search} onChange={set} />
        {given.data && (
          <span class="dim">
            <Badge tone="info">set</Badge> marks flags that were given on the command line.
          </span>
        )}
      </div>
      {!asked.error && <Failure error={given.error} />}
      <Loaded asked={asked}>
        {(flags) => {
          const rows = Object.entries(flags).filter(([name, value]) => has(`--${name} ${value}`, search))
          return rows.length === 0 ? (
            <EmptyState icon="search" title="No flags match your search." />
          ) : (
            <table class="facts flags" aria-label="Flags">
              {rows.sort().map(([name, value]) => (
                <tr key={name}>
                  <th scope="row">--{name}</th>
                  <td>{name in changed && <Badge tone="info">set</Badge>}</td>
                  <td class={name in changed ? 'mono' : 'mono dim'}>{value.split(/(?<=,)/).map((part) => [part, <wbr />])}</td>
                </tr>
              ))}
            </table>
          )
        }}
      </Loaded>
    </Card>
  )
}
