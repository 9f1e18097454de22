import { useEffect, useRef } from 'preact/hooks'
import type { Page } from '../pages'
import { hrefTo } from './place'
import { ProblemLine } from './problemline'
import { theme, useSetting, utc } from './settings'
import { lastTenant, user } from './user'

const themes = { auto: 'light', light: 'dark', dark: 'auto' } as const
const themeNames = { auto: 'System colours', light: 'Light', dark: 'Dark' }

/** Head is on top of every page: the way to the others, the choices, and what is wrong. */
export function Head({ pages, page }: { pages: Page[]; page?: Page }) {
  const inUTC = useSetting(utc)
  const colours = useSetting(theme)
  // On a telephone the names scroll.
  const nav = useRef<HTMLElement>(null)
  useEffect(() => nav.current!.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' }), [page])
  return (
    <header>
      <nav aria-label="Pages" ref={nav}>
        {pages.map((p) => (
          <a key={p.title} href={hrefTo(p.names[0]!)} aria-current={p === page ? 'page' : undefined}>
            {p.title}
          </a>
        ))}
        <span class="choices">
          <button type="button" class="plain" title="Time zone of all times here" onClick={() => utc.set(!inUTC)}>
            {inUTC ? 'UTC' : 'Local time'}
          </button>
          <button type="button" class="plain" title="Colours" onClick={() => theme.set(themes[colours])}>
            {themeNames[colours]}
          </button>
        </span>
      </nav>
      {user.name && <UserLine />}
      <ProblemLine />
    </header>
  )
}

/** switchTenant reloads the page, so that nothing of the previous tenant stays on it. */
function switchTenant(tenant: string) {
  lastTenant.set(tenant)
  location.reload()
}

/** UserLine shows who is signed in, and which series they see. */
function UserLine() {
  return (
    <div class="userline">
      <span>
        User <b>{user.name}</b> ({user.roles?.join(', ') || 'no roles'})
      </span>
      {user.tenants && user.tenants.length > 1 && (
        <label>
          Tenant{' '}
          <select value={user.tenant} onChange={(e) => switchTenant(e.currentTarget.value)}>
            {user.tenants.map((t) => (
              <option key={t}>{t}</option>
            ))}
          </select>
        </label>
      )}
      {user.scope && (
        <span class="userline-scope" title={user.scope}>
          Scope <code>{user.scope}</code>
        </span>
      )}
      {user.name === 'anonymous' && <a href="login">Sign in</a>}
    </div>
  )
}
