import type { Asked } from '../app/asked'
import { Loaded, Search } from '../app/parts'
import { go, hrefTo } from '../app/place'
import { may } from '../app/user'
import { finder, searchable } from '../app/words'
import { Card, EmptyState } from '../ui/card'
import { Icon } from '../ui/icon'
import { Badge } from '../ui/marks'

export interface Summary {
  uid: string
  title: string
  description?: string
  tags: string[]
  source: 'shipped' | 'folder'
  file: string
}

/** Listing is the response of api/v1/dashboards. */
export interface Listing {
  dashboards: Summary[]
  errors: { file: string; error: string }[]
  scrapeIntervalSeconds?: number
}

export function List({ listing, search }: { listing: Asked<Listing>; search: string }) {
  const wanted = finder(search)
  return (
    <div class="stack">
      <Search label="Search dashboards" value={search} onChange={(search) => go('dashboards', search ? { search } : {}, true)} />
      <Loaded asked={listing}>
        {({ dashboards, errors }) => {
          const found = dashboards.filter((d) => wanted(searchable([d.title, d.description, d.file, ...d.tags])))
          const [own, shipped] = [found.filter((d) => d.source === 'folder'), found.filter((d) => d.source === 'shipped')]
          return (
            <>
              <Unreadable errors={errors} />
              {own.length > 0 && <Group title="Your dashboards" dashboards={own} />}
              {shipped.length > 0 && <Group title="Built-in dashboards" dashboards={shipped} />}
              {found.length === 0 && (
                <Card>
                  <EmptyState icon="search" title="No dashboards match your search." />
                </Card>
              )}
              {!search && own.length === 0 && may('api/v1/status/config') && (
                <Card>
                  <EmptyState icon="grid" title="Add your own dashboards">
                    Export them from Grafana as JSON, and save them in the folder set by <code>barograph.ui.dashboards</code>.
                  </EmptyState>
                </Card>
              )}
            </>
          )
        }}
      </Loaded>
    </div>
  )
}

// The search also finds the tags that are not shown.
const maxTags = 3

function Group({ title, dashboards }: { title: string; dashboards: Summary[] }) {
  return (
    <Card title={title}>
      <div class="dash-list">
        {dashboards.map((d) => (
          <a key={d.uid} href={hrefTo('dashboards', { uid: d.uid })}>
            <Icon name="grid" />
            <b title={d.file}>{d.title}</b>
            <span class="dim" title={d.description}>
              {d.description}
            </span>
            <span class="row">
              {d.source === 'folder' && [...new Set(d.tags)].slice(0, maxTags).map((tag) => <Badge key={tag}>{tag}</Badge>)}
            </span>
          </a>
        ))}
      </div>
    </Card>
  )
}

/** Unreadable names the files that the node cannot use. */
export function Unreadable({ errors }: Pick<Listing, 'errors'>) {
  if (!errors.length) return null
  return (
    <Card title="Files that cannot be read" class="dash-unreadable">
      {errors.map(({ file, error }) => (
        <p key={file + error} class="notice warn">
          <b>{file === '.' ? 'The dashboard folder' : file}</b>: {error}
        </p>
      ))}
    </Card>
  )
}
