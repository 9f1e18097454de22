import './app/locale'
import { render } from 'preact'
import { useEffect } from 'preact/hooks'
import './app/style.css'
import { escapeRendered } from './app/escape'
import { Head } from './app/head'
import { first } from './cluster/told'
import { followLinks, usePlace } from './app/place'
import { theme, useSetting } from './app/settings'
import { pages } from './pages'

function App() {
  const place = usePlace()
  const page = pages.find((p) => p.names.includes(place.page))
  const colours = useSetting(theme)
  useEffect(() => void (document.documentElement.dataset.theme = colours), [colours])
  useEffect(() => void (document.title = (page?.title ?? 'Not found') + ' · Barograph'), [page])
  return (
    <>
      <Head pages={pages} page={page} />
      <main>{page ? <page.show key={page.names[0]} /> : <p>There is no page of this name.</p>}</main>
    </>
  )
}

escapeRendered()
followLinks((name) => pages.some((p) => p.names.includes(name)))
// What is wrong stands on top, and all would jump if it came later: until then nothing is seen, but pages ask already. A node that is slow is not waited for.
document.body.style.opacity = '0'
render(<App />, document.body)
Promise.race([first, new Promise((late) => setTimeout(late, 100))]).then(() => (document.body.style.opacity = ''))
