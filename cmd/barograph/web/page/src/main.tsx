import './app/locale'
import './app/style.css'
import './ui/ui.css'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import { Outcomes } from './app/action'
import { escapeRendered, escape as escapeText } from './app/escape'
import { Header } from './app/header'
import { followLinks, go, usePlace } from './app/place'
import { theme, useSetting } from './app/settings'
import { SignIn } from './app/signin'
import { loadUser, may, user } from './app/user'
import { watchProblems } from './cluster/problemlist'
import { fromAlertmanagerLink } from './notifications/matchers'
import { allowedSections, type Page, pageAt } from './pages'
import { Card, EmptyState } from './ui/card'

function App() {
  const place = usePlace()
  const page = pageAt(place.page, place.params)
  const colours = useSetting(theme)
  useEffect(() => {
    document.documentElement.dataset.theme = colours
  }, [colours])
  useEffect(() => {
    const { site } = user
    const name = site && `${site.cluster || site.node}${site.standby ? ' (standby)' : ''}${site.secondary ? ' (secondary)' : ''}`
    document.title = escapeText([page?.title ?? 'Not found', name, 'Barograph'].filter(Boolean).join(' · '))
  }, [page])
  return (
    <>
      <Header sections={allowedSections()} page={page} />
      <main>
        <h1 class="unseen">{page?.title ?? 'Not found'}</h1>
        {page && may(page.needs) ? <page.show key={page.title} /> : <Unavailable page={page} />}
      </main>
      <Outcomes />
    </>
  )
}

function Unavailable({ page }: { page?: Page }) {
  return (
    <Card>
      {!page ? (
        <EmptyState icon="search" title="This page does not exist." />
      ) : user.name === 'anonymous' || user.refused ? (
        <EmptyState icon="user" title={user.refused ? 'The node has refused your credentials.' : 'You are not signed in.'}>
          <SignIn /> to view the {page.title} page.
        </EmptyState>
      ) : (
        <p role="alert" class="notice bad">
          The user {user.name} does not have permission to view the {page.title} page.
        </p>
      )}
    </Card>
  )
}

escapeRendered()
followLinks((name) => pageAt(name) !== undefined)
// A banner that appears late would shift the page. So the page stays invisible for a moment, while it already sends its requests.
document.body.style.opacity = '0'
void loadUser().then(async () => {
  const linked = user.notifies && fromAlertmanagerLink(location.hash)
  if (linked) go(...linked, true)
  const problems = watchProblems()
  render(<App />, document.body)
  await Promise.race([problems, new Promise((late) => setTimeout(late, 100))])
  document.body.style.opacity = ''
})
