// Reads Grafana's JSON model of a dashboard.
import { at, type Json, number, object, objects, text, texts } from './json'
import { flattenRows, upgradePanel } from './legacy'
import { type Box, columns, type Dashboard, isOverTime, type Link, type Panel, type Row, type Target, type Variable } from './model'
import { dashboardNotes, panelNotes } from './notes'

const maxHeight = 100
const maxTargets = 50
const maxTransformations = 50
const maxVariables = 100

/** readDashboard accepts any JSON value. */
export function readDashboard(json: unknown): Dashboard {
  const d = object(json)
  const rows: Row[] = [{ collapsed: false, repeat: '', panels: [] }]
  const listed = objects(d.panels).length ? objects(d.panels) : flattenRows(objects(d.rows))
  // Older versions of Grafana saved the copies of repeated panels.
  const originals = (panels: Json[]) => panels.filter((p) => !p.repeatPanelId).sort((a, b) => byPosition(boxOf(a), boxOf(b)))
  for (const p of originals(listed)) {
    if (p.type === 'row') {
      const panels = originals(objects(p.panels)).map((inner) => readPanel(inner, d))
      rows.push({ title: text(p.title), collapsed: p.collapsed === true, repeat: text(p.repeat), panels })
    } else rows.at(-1)?.panels.push(readPanel(p, d))
  }
  return {
    title: text(d.title),
    description: text(d.description),
    from: text(at(d, 'time.from')) || 'now-6h',
    to: text(at(d, 'time.to')) || 'now',
    refresh: text(d.refresh),
    variables: readVariables(d),
    rows: rows.filter((r) => r.title !== undefined || r.panels.length),
    links: objects(d.links).map(readLink),
    ignored: dashboardNotes(d),
  }
}

const byPosition = (a: Box, b: Box) => a.y - b.y || a.x - b.x

function boxOf(p: Json): Box {
  const get = (key: string, usual: number, min: number, max: number) =>
    Math.max(min, Math.min(max, Math.round(number(object(p.gridPos)[key]) ?? usual)))
  const w = get('w', columns / 2, 1, columns)
  return { x: get('x', 0, 0, columns - w), y: get('y', 0, 0, Number.MAX_SAFE_INTEGER), w, h: get('h', 8, 2, maxHeight) }
}

/** lettersOf returns the refId of each query. One that has none gets the first letter that is free. */
function lettersOf(targets: Json[]): string[] {
  const taken = new Set(targets.map((t) => text(t.refId)))
  const letters = (n: number): string => (n < 26 ? '' : letters(Math.floor(n / 26) - 1)) + String.fromCharCode(65 + (n % 26))
  let next = 0
  return targets.map((t) => {
    if (text(t.refId)) return text(t.refId)
    while (taken.has(letters(next))) next++
    return letters(next++)
  })
}

function readTargets(p: Json, ignored: string[]): Target[] {
  const letters = lettersOf(objects(p.targets))
  const targets = objects(p.targets).flatMap((t, i): Target[] => {
    const [refId = '', expr] = [letters[i], text(t.expr).trim()]
    const source = text(at(t, 'datasource.type')) || text(at(p, 'datasource.type'))
    if (t.hide === true || p.type === 'text') return []
    if (source && !/prometheus|victoriametrics|^\$/.test(source) && !(source === 'datasource' && expr)) {
      ignored.push(`Ignored query ${refId}, which needs the data source ${source}.`)
      return []
    }
    if (!expr) return []
    const [instant, overTime] = [t.instant === true && t.range !== true, isOverTime(text(p.type))]
    if (instant && overTime) ignored.push(`The instant query ${refId} is drawn over the whole range.`)
    const intervalFactor = Math.max(1, number(t.intervalFactor) ?? 1)
    const [legend, format, interval] = [text(t.legendFormat), text(t.format), text(t.interval)]
    return [{ refId, expr, legend, instant: instant && !overTime, format, interval, intervalFactor }]
  })
  if (targets.length > maxTargets) ignored.push(`Ignored all but the first ${maxTargets} queries.`)
  return targets.slice(0, maxTargets)
}

function readPanel(saved: Json, dashboard: Json): Panel {
  // A dashboard that was exported for sharing contains its library panels.
  const library = object(object(object(dashboard.__elements)[text(at(saved, 'libraryPanel.uid'))]).model)
  const original = { ...saved, ...library, id: saved.id, gridPos: saved.gridPos }
  const p = upgradePanel(original)
  const ignored = panelNotes(original, p)
  const targets = readTargets(p, ignored)
  const transformations = objects(p.transformations).filter((t) => !t.disabled)
  if (transformations.length > maxTransformations) ignored.push(`Ignored all but the first ${maxTransformations} transformations.`)
  return {
    id: text(p.id),
    type: text(p.type) || (p.libraryPanel ? 'library' : 'unknown'),
    title: text(p.title) || text(at(p, 'libraryPanel.name')),
    description: text(p.description),
    box: boxOf(p),
    repeat: text(p.repeat),
    perLine: p.repeatDirection === 'v' ? 0 : Math.max(1, Math.min(columns, Math.floor(number(p.maxPerRow) ?? 4))),
    targets,
    interval: text(p.interval),
    maxDataPoints: number(p.maxDataPoints),
    timeFrom: text(p.timeFrom),
    timeShift: text(p.timeShift),
    transformations: transformations.slice(0, maxTransformations),
    defaults: object(at(p, 'fieldConfig.defaults')),
    overrides: objects(at(p, 'fieldConfig.overrides')),
    options: object(p.options),
    links: objects(p.links).map(readLink),
    ignored,
  }
}

function readLink(l: Json): Link {
  return {
    title: text(l.title) || text(l.url),
    url: l.type === 'dashboards' ? undefined : text(l.url),
    tags: texts(l.tags),
    keepTime: l.keepTime === true,
    includeVars: l.includeVars === true,
  }
}

function readVariables(d: Json): Variable[] {
  // An export for sharing replaces constants with inputs, which Grafana asks for when it imports the file.
  const inputs = new Map(objects(d.__inputs).map((i) => [text(i.name), i.type === 'constant' ? text(i.value) : undefined]))
  const fill = (s: string) => s.replace(/\$\{(\w+)\}/g, (whole, name) => inputs.get(name) ?? whole)
  const listed = objects(at(d, 'templating.list')).filter((v) => text(v.name))
  return listed.slice(0, maxVariables).map((v) => {
    const type = text(v.type) || 'query'
    return {
      name: text(v.name),
      label: text(v.label) || text(v.name),
      description: text(v.description),
      type,
      query: fill(text(v.query) || text(at(v, 'query.query')) || text(v.definition)),
      regex: text(v.regex),
      sort: number(v.sort) ?? 0,
      multi: v.multi === true,
      includeAll: v.includeAll === true,
      allValue: text(v.allValue),
      hidden: v.hide === 2 || type === 'constant' || type === 'datasource',
      saved: texts(at(v, 'current.value')).map(fill),
      auto:
        type === 'interval' && v.auto === true
          ? { count: Math.max(1, number(v.auto_count) ?? 30), min: text(v.auto_min) || '10s' }
          : undefined,
    }
  })
}
