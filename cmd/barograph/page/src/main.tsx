import './app/locale'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import './app/style.css'
import { escapeRendered } from './app/escape'
import { Head } from './app/head'
import { firstLook } from './cluster/told'
import { followLinks, usePlace } from './app/place'
import { theme, useSetting } from './app/settings'
import { loadUser, may, user } from './app/user'
import { type Page, pages } from './pages'

function App() {
  const place = usePlace()
  const page = pages.find((p) => p.names.includes(place.page))
  const colours = useSetting(theme)
  useEffect(() => void (document.documentElement.dataset.theme = colours), [colours])
  useEffect(() => void (document.title = (page?.title ?? 'Not found') + ' · Barograph'), [page])
  return (
    <>
      <Head pages={pages.filter((p) => may(p.needs))} page={page} />
      <main>{page ? <Content page={page} /> : <p>There is no page of this name.</p>}</main>
    </>
  )
}

function Content({ page }: { page: Page }) {
  if (may(page.needs)) return <page.show key={page.names[0]} />
  if (user.name === 'anonymous')
    return (
      <p>
        <a href="login">Sign in</a> to view the {page.title} page.
      </p>
    )
  return (
    <p role="alert" class="notice bad">
      {user.refused ?? `The user ${user.name} does not have permission to view the ${page.title} page.`}
    </p>
  )
}

escapeRendered()
followLinks((name) => pages.some((p) => p.names.includes(name)))
// What is wrong stands on top, and all would jump if it came later: until then nothing is seen, but pages ask already. A node that is slow is not waited for.
document.body.style.opacity = '0'
loadUser().then(async () => {
  const problems = firstLook()
  render(<App />, document.body)
  await Promise.race([problems, new Promise((late) => setTimeout(late, 100))])
  document.body.style.opacity = ''
})
