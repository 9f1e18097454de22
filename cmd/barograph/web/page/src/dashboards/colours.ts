// Translates the colours in a dashboard file, which were usually chosen for a dark background, to ones that suit both themes.
import type { Tone } from '../ui/marks'

type HSL = [hue: number, saturation: number, lightness: number]

const hues = new Map(Object.entries({ red: 355, orange: 28, yellow: 48, green: 125, blue: 215, purple: 280 }))
const shades = new Map(Object.entries({ 'super-light-': 72, 'light-': 62, '': 52, 'semi-dark-': 44, 'dark-': 36 }))

function hslOf(colour: string): HSL | undefined {
  const [, shade = '', name = ''] = /^(.*-)?(\w+)$/.exec(colour) ?? []
  const [hue, lightness] = [hues.get(name), shades.get(shade)]
  if (hue && lightness) return [hue, name === 'green' ? 45 : 78, lightness]
  const hex = /^#([\da-f]{3}|[\da-f]{6}|[\da-f]{8})$/i.exec(colour)?.[1]
  const channels = hex
    ? (hex.length === 3 ? hex.replace(/./g, '$&$&') : hex).match(/../g)?.map((pair) => Number.parseInt(pair, 16))
    : /^rgba?\(\s*(\d+)[\s,]+(\d+)[\s,]+(\d+)/.exec(colour)?.slice(1).map(Number)
  if (!channels) return undefined
  const [r = 0, g = 0, b = 0] = channels.map((c) => Math.min(c, 255) / 255)
  const [max, min] = [Math.max(r, g, b), Math.min(r, g, b)]
  const angle = (Math.atan2(Math.sqrt(3) * (g - b), 2 * r - g - b) * 180) / Math.PI
  const saturation = max === min ? 0 : (max - min) / (1 - Math.abs(max + min - 1))
  return [Math.round(angle + 360) % 360, Math.round(saturation * 100), Math.round((max + min) * 50)]
}

/** toneOf returns the page's own tone that is nearest to a colour, since text needs its contrast. Greys have none. */
export function toneOf(colour: string): Tone | undefined {
  const [hue = 0, saturation = 0] = hslOf(colour) ?? []
  if (saturation < 15) return undefined
  return hue < 15 || hue >= 330 ? 'bad' : hue < 70 ? 'warn' : hue < 170 ? 'good' : 'info'
}

function hexOf([hue, saturation]: HSL, lightness: number): string {
  const l = lightness / 100
  const channel = (n: number) => {
    const k = (n + hue / 30) % 12
    const value = l - (saturation / 100) * Math.min(l, 1 - l) * Math.max(-1, Math.min(k - 3, 9 - k, 1))
    return Math.round(value * 255)
      .toString(16)
      .padStart(2, '0')
  }
  return `#${channel(0)}${channel(8)}${channel(4)}`
}

/** seriesColour keeps the hue and the order of shades, but darkens pale colours on a light page, and lightens dark ones on a dark page. */
export function seriesColour(colour: string): string | undefined {
  const hsl = hslOf(colour)
  if (!hsl) return undefined
  const l = hsl[2]
  return `light-dark(${hexOf(hsl, Math.min(l, 50 + (l - 50) * 0.3))}, ${hexOf(hsl, Math.max(l, 50 + (l - 50) * 0.6))})`
}
