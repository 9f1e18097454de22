import { useEffect, useRef } from 'preact/hooks'
import logo from '../icon.svg'
import type { Page, Section } from '../pages'
import { Popover, Segmented } from '../ui/controls'
import { Icon } from '../ui/icon'
import './header.css'
import { hrefTo } from './place'
import { ProblemLine } from './problemline'
import { theme, useSetting, utc } from './settings'
import { SignIn } from './signin'
import { lastTenant, type Site, user } from './user'

/** Header names the cluster, links to the sections and to the pages of the current one, and shows the most severe problem. */
export function Header({ sections, page }: { sections: Section[]; page?: Page }) {
  const section = sections.find((s) => page && s.pages.includes(page))
  return (
    <>
      <header class={user.site?.standby ? 'standby' : undefined}>
        <div class="topbar">
          <a class="brand" href={hrefTo('')}>
            <img src={logo} alt="" width="24" height="24" />
            <span>Barograph</span>
          </a>
          {user.site && <SiteName site={user.site} />}
          <Tabs label="Sections" links={sections.map((s) => ({ title: s.title, page: s.pages[0], current: s === section }))} />
          <div class="topbar-menus">
            {user.name && <UserMenu />}
            <Preferences />
          </div>
        </div>
        <ProblemLine />
      </header>
      {section && section.pages.length > 1 && (
        <Tabs
          key={section.title}
          label={section.title}
          links={section.pages.map((p) => ({ title: p.title, page: p, current: p === page }))}
        />
      )}
    </>
  )
}

function Tabs({ label, links }: { label: string; links: { title: string; page?: Page; current: boolean }[] }) {
  const nav = useRef<HTMLElement>(null)
  const current = links.findIndex((l) => l.current)
  // Where the tabs don't fit, the current one is kept in the middle. scrollIntoView would also scroll the page.
  useEffect(() => {
    const tabs = nav.current
    if (!tabs) return
    const observer = new ResizeObserver(() => {
      const tab = tabs.children[current]?.getBoundingClientRect()
      if (tab) tabs.scrollLeft += tab.left + tab.width / 2 - tabs.getBoundingClientRect().left - tabs.clientWidth / 2
    })
    observer.observe(tabs)
    return () => observer.disconnect()
  }, [current])
  return (
    <nav class="tabs" aria-label={label} ref={nav}>
      {links.map((l) => (
        <a key={l.title} href={hrefTo(l.page?.names[0] ?? '')} aria-current={l.current ? 'page' : undefined}>
          {l.title}
        </a>
      ))}
    </nav>
  )
}

function SiteName({ site }: { site: Site }) {
  return (
    <div class="site">
      <span title={site.cluster ? `Cluster ${site.cluster}, node ${site.node}` : `Standalone node ${site.node}`}>
        <Icon name="server" />
        <span class="unseen">{site.cluster ? 'Cluster' : 'Node'} </span>
        <b>{site.cluster || site.node}</b>
      </span>
      <span title={`Region ${site.region}`}>
        <Icon name="globe" />
        <span class="unseen">Region </span>
        <b>{site.region}</b>
      </span>
      {site.standby && <strong class="site-standby">Standby</strong>}
      {site.secondary && <strong class="site-standby">Secondary</strong>}
    </div>
  )
}

/** switchTenant reloads the page, so that nothing of the previous tenant stays on it. */
function switchTenant(tenant: string) {
  lastTenant.set(tenant)
  location.reload()
}

function UserMenu() {
  const button = (
    <>
      <Icon name="user" />
      <span class="topbar-user">{user.tenant ? `${user.name} · ${user.tenant}` : user.name}</span>
    </>
  )
  return (
    <>
      {user.name === 'anonymous' && <SignIn class="button" />}
      <Popover label="Account" button={button}>
        {() => (
          <>
            <div class="field">
              <span>User</span>
              <b>{user.name}</b>
            </div>
            <div class="field">
              <span>Roles</span>
              {user.roles?.join(', ') || 'None'}
            </div>
            <div class="field">
              <span>Scope</span>
              {user.scope ? <code>{user.scope}</code> : 'All series'}
            </div>
            {user.tenants && user.tenants.length > 1 && (
              <label class="field">
                <span>Tenant</span>
                <select value={user.tenant} onChange={(e) => switchTenant(e.currentTarget.value)}>
                  {user.tenants.map((t) => (
                    <option key={t}>{t}</option>
                  ))}
                </select>
              </label>
            )}
          </>
        )}
      </Popover>
    </>
  )
}

const themes = [
  { value: 'auto', text: 'System' },
  { value: 'light', text: 'Light' },
  { value: 'dark', text: 'Dark' },
] as const

const zones = [
  { value: false, text: 'Local time' },
  { value: true, text: 'UTC' },
]

function Preferences() {
  const inUTC = useSetting(utc)
  const colours = useSetting(theme)
  return (
    <Popover label="Preferences" iconOnly class="square" button={<Icon name="settings" />}>
      {() => (
        <>
          <div class="field">
            <span>Theme</span>
            <Segmented label="Theme" options={themes} value={colours} onChange={(v) => theme.set(v)} />
          </div>
          <div class="field">
            <span>Time zone</span>
            <Segmented label="Time zone" options={zones} value={inUTC} onChange={(v) => utc.set(v)} />
          </div>
        </>
      )}
    </Popover>
  )
}
