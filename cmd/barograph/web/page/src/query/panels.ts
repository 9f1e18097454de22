import { readSpan, readTime, showSpan } from '../app/time'

/** Panel is an expression with what is chosen beside it. All of it is in the page's link. Times are in milliseconds. */
export interface Panel {
  expr: string
  range: number
  /** The end of the range. Without it, the range ends now. */
  end?: number
  /** Without it, the range has as many steps as the screen can show. */
  step?: number
  mode: 'lines' | 'stacked' | 'heatmap'
  /** Where the axis of values begins, if the link says so. */
  floor?: number
  /** The ID of the unit that the user chose. Without it, the unit is inferred from the expression. */
  unit?: string
  /** The API's parameter region: "all", or names joined by commas. Without it, the local region is queried. */
  region?: string
  exemplars: boolean
  yesterday: boolean
  /**
   * Of a comparison, what it compares is drawn, with its threshold: the series for which it was true, or else all. "written" draws it as it is
   * written, which is the points alone where it is true.
   */
  draw?: 'all' | 'written'
  /** The series that are drawn alone, or those that are hidden, each with all its labels as nameOf writes them. */
  only?: string[]
  hide?: string[]
  /** The order of the table, as writeOrder writes it. */
  sort?: string
  explain: boolean
  /** Ask again and again. */
  live: boolean
  /** The link is that of an alert. */
  alert: boolean
  /** The linkId of that alert, if the link names one. */
  alertId?: string
}

export const hour = 3600e3

export const first: Panel = { expr: '', range: hour, mode: 'lines', exemplars: false, yesterday: false, explain: false, live: false, alert: false }

/** allSeries undoes what was chosen in the table of another expression. */
export const allSeries: Partial<Panel> = { only: undefined, hide: undefined, sort: undefined }

/** steps of a range that are asked for: one for every few pixels. */
const steps = 240

/** stepOf is the panel's step, at least a second if none was typed. */
export function stepOf(p: Panel): number {
  return p.step ?? Math.max(1000, Math.round(p.range / steps / 1000) * 1000)
}

/** readPanels reads the parameters that Prometheus' pages have in their links, those of all its versions, and ours. */
export function readPanels(params: URLSearchParams): Panel[] {
  const panels: Panel[] = []
  for (let i = 0; params.has(`g${i}.expr`); i++) {
    const get = (name: string) => params.get(`g${i}.${name}`) ?? ''
    const p: Panel = { ...first, expr: get('expr') }
    p.range = readSpan(get('range_input')) || p.range
    p.end = readTime(get('end_input'), true) ?? readTime(get('moment_input'), true)
    p.step = seconds(get('step_input'))
    if (get('res_type') === 'auto') p.step = undefined
    else if (get('res_type')) p.step = seconds(get('res_step')) ?? p.step
    const mode = get('display_mode')
    if (mode === 'stacked' || mode === 'heatmap') p.mode = mode
    else if (!mode && get('stacked') === '1') p.mode = 'stacked'
    const floor = parseFloat(get('y_axis_min'))
    if (Number.isFinite(floor)) p.floor = floor
    p.unit = get('unit') || undefined
    p.region = get('region') || undefined
    p.exemplars = get('show_exemplars') === '1'
    p.explain = get('tab') === 'explain' || get('show_tree') === '1'
    p.yesterday = get('yesterday') === '1'
    const draw = get('draw')
    if (draw === 'all' || draw === 'written') p.draw = draw
    if (get('only')) p.only = params.getAll(`g${i}.only`)
    else if (get('hide')) p.hide = params.getAll(`g${i}.hide`)
    p.sort = get('sort') || undefined
    p.live = get('live') === '1'
    // Rules and Alertmanager link to the table of an expression, and say nothing else.
    p.alert = !!get('alert') || (get('tab') === '1' && !get('range_input'))
    if (!['', '1'].includes(get('alert'))) p.alertId = get('alert')
    panels.push(p)
  }
  return panels
}

/** unreadable returns the times in a link that readPanels leaves at their defaults, as name=value. */
export function unreadable(params: URLSearchParams): string[] {
  const readers: Record<string, (text: string) => number | undefined> = {
    range_input: (text) => readSpan(text) || undefined,
    end_input: (text) => readTime(text, true),
    step_input: seconds,
    res_step: seconds,
  }
  return [...params].flatMap(([name, value]) => {
    const read = readers[/^g\d+\.(\w+_(?:input|step))$/.exec(name)?.[1] ?? '']
    return read && value && read(value) === undefined ? [`${name}=${value}`] : []
  })
}

function seconds(text: string): number | undefined {
  const n = Number(text) * 1000
  return n > 0 && n < Infinity ? n : readSpan(text) || undefined
}

/** writePanels is what readPanels reads. Prometheus' page reads it, too. */
export function writePanels(panels: Panel[]): URLSearchParams {
  const params = new URLSearchParams()
  panels.forEach((p, i) => {
    const set = (name: string, value: string | false | undefined) => value !== false && value !== undefined && params.set(`g${i}.${name}`, value)
    set('expr', p.expr)
    set('tab', '0') // The graph, in all versions of Prometheus.
    set('range_input', showSpan(p.range))
    if (p.end !== undefined) {
      const end = new Date(p.end).toISOString().slice(0, 19).replace('T', ' ')
      set('end_input', end)
      set('moment_input', end)
    }
    if (p.step) {
      set('res_type', 'custom')
      set('res_step', String(p.step / 1000))
    }
    set('display_mode', p.mode !== 'lines' && p.mode)
    set('y_axis_min', p.floor?.toString())
    set('show_exemplars', p.exemplars && '1')
    set('show_tree', p.explain && '1')
    set('yesterday', p.yesterday && '1')
    set('unit', p.unit)
    set('region', p.region)
    set('draw', p.draw)
    for (const series of p.only ?? []) params.append(`g${i}.only`, series)
    for (const series of p.hide ?? []) params.append(`g${i}.hide`, series)
    set('sort', p.sort)
    set('live', p.live && '1')
    set('alert', p.alert && (p.alertId ?? '1'))
  })
  return params
}
