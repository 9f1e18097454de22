import { useEffect, useRef, useState } from 'preact/hooks'
import type { Sheet } from './sheet'

/** Look has the page's present colours, for the canvas, which knows neither variables nor themes. */
export interface Look {
  text: string
  dim: string
  line: string
  bad: string
  back: string
  accent: string
  font: string
  /** Resolves a CSS colour of the sheet. */
  colour(css: string): string
}

const tokens = ['text', 'dim', 'line', 'bad', 'back', 'accent'].map((name) => `var(--${name})`)

// Resolving a colour makes the browser recalculate styles, so all graphs share the results.
const resolved = { light: new Map<string, string>(), dark: new Map<string, string>() }
let font = ''

/** lookOf resolves the colours of a sheet. On paper they are the light ones, which style.css sets only after graphs are drawn for it. */
export function lookOf(sheet: Sheet, printing: boolean): Look {
  const chosen = document.documentElement.dataset.theme
  const dark = chosen === 'dark' || (chosen !== 'light' && matchMedia('(prefers-color-scheme: dark)').matches)
  const scheme = dark && !printing ? 'dark' : 'light'
  const known = resolved[scheme]
  const used = [...sheet.traces, ...sheet.thresholds, ...sheet.shades, ...(sheet.ghosts ?? []), ...(sheet.heat?.states ?? [])].flatMap(
    (x) => x.colour ?? [],
  )
  const missing = [...new Set([...tokens, ...used])].filter((css) => !known.has(css))
  if (missing.length) {
    const probes = document.body.appendChild(document.createElement('span'))
    probes.style.colorScheme = scheme
    for (const css of missing) probes.appendChild(document.createElement('i')).style.color = css
    for (const [i, probe] of [...probes.children].entries()) known.set(missing[i] ?? '', getComputedStyle(probe).color)
    font = getComputedStyle(probes).fontFamily
    probes.remove()
  }
  const colour = (css: string) => known.get(css) ?? css
  const [text = '', dim = '', line = '', bad = '', back = '', accent = ''] = tokens.map(colour)
  return { text, dim, line, bad, back, accent, font, colour }
}

/** useLook returns a number that changes with the theme. onPrint is called before and after the page is printed. */
export function useLook(onPrint: (printing: boolean) => void): number {
  const [seen, set] = useState(0)
  const tell = useRef(onPrint)
  tell.current = onPrint
  useEffect(() => {
    let printing = false
    // While it is printed, the browser says that the system prefers light colours.
    const changed = () => printing || set((n) => n + 1)
    const print = (on: boolean) => () => {
      printing = on
      tell.current(on)
    }
    const dark = matchMedia('(prefers-color-scheme: dark)')
    const chosen = new MutationObserver(changed)
    const [before, after] = [print(true), print(false)]
    dark.addEventListener('change', changed)
    chosen.observe(document.documentElement, { attributeFilter: ['data-theme'] })
    addEventListener('beforeprint', before)
    addEventListener('afterprint', after)
    return () => {
      dark.removeEventListener('change', changed)
      chosen.disconnect()
      removeEventListener('beforeprint', before)
      removeEventListener('afterprint', after)
    }
  }, [])
  return seen
}
