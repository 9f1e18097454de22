// A panel shows what Grafana shows, or says what it ignores. This file finds what a dashboard asks for beyond the lists of options.ts.
import { isUnit } from '../units/units'
import { isDataVariable } from './fields'
import { canReduce } from './frames'
import { isFormat, mentions } from './interpolate'
import { at, isPattern, type Json, object, objects, text, texts } from './json'
import { oldKindOf } from './legacy'
import { everyField, everyPanel, kinds, missingInTargets, type Options, oldKinds, transformations } from './options'

/** Rules has the values that each path may have; an empty list allows any. It also has the paths that lead to those, without a list. */
type Rules = Map<string, string[] | undefined>

function expand(entry: string): string[] {
  const [, before, choices, after] = /^(.*?)\{(.*?)\}(.*)$/.exec(entry) ?? []
  return choices ? choices.split(',').flatMap((choice) => expand(`${before}${choice}${after}`)) : [entry]
}

const compiled = new WeakMap<Options, Rules>()

function rulesOf(options: Options): Rules {
  let rules = compiled.get(options)
  if (rules) return rules
  rules = new Map()
  for (const entry of `${options.implemented} ${options.cosmetic ?? ''}`.split(/\s+/).flatMap(expand)) {
    const [path = '', values] = entry.split('=')
    rules.set(path, values?.split('|') ?? [])
    for (const dot of path.matchAll(/\./g)) rules.set(path.slice(0, dot.index), undefined)
  }
  compiled.set(options, rules)
  return rules
}

const isUnset = (v: unknown, depth = 3): boolean =>
  v === undefined ||
  v === null ||
  v === false ||
  v === '' ||
  (typeof v === 'object' && depth > 0 && Object.values(v).every((inner) => isUnset(inner, depth - 1)))

/** unlisted returns the paths of the options in a value that no list covers. */
function unlisted(value: unknown, lists: (Options | undefined)[], path = ''): string[] {
  const rules = lists.flatMap((list) => (list ? rulesOf(list) : []))
  const covers = (prefix: string) => rules.some((r) => r.get(prefix)?.length === 0)
  const simple = typeof value !== 'object'
  if (isUnset(value) || path.split('.', 8).some((_, i, keys) => path && covers(keys.slice(0, i + 1).join('.')))) return []
  if (simple && rules.some((r) => r.get(path)?.includes(String(value)))) return []
  if (simple || (path && !rules.some((r) => r.has(path)))) return [simple && value !== true ? `${path} = ${value}` : path]
  const parts = Array.isArray(value) ? objects(value) : [object(value)]
  return parts.flatMap((part) => Object.entries(part).flatMap(([key, inner]) => unlisted(inner, lists, path ? `${path}.${key}` : key)))
}

// A note names at most so many things of one kind, and so many characters of each.
const [maxNamed, maxLength] = [10, 80]

/** sentence returns nothing if there is nothing to name. */
function sentence(start: string, things: string[]): string[] {
  const all = [...new Set(things)]
  const named = all.slice(0, maxNamed).map((thing) => (thing.length > maxLength ? `${thing.slice(0, maxLength)}…` : thing))
  return all.length ? [`${start}: ${named.join(', ')}${all.length > maxNamed ? ` and ${all.length - maxNamed} more` : ''}.`] : []
}

const builtIn = /^__(interval|rate_interval|range)(_ms|_s)?$|^__(from|to|dashboard|url_time_range|all_variables)$/

/** variableNotes names the formats and built-in variables that templates use, and that we lack. */
function variableNotes(templates: unknown[]): string[] {
  const used = templates.flatMap((template) => mentions(text(template)))
  const unknown = used.filter(({ name }) => name.startsWith('__') && !builtIn.test(name) && !isDataVariable(name))
  return [
    ...sentence(
      'Ignored variable formats',
      used.flatMap(({ name, format }) => (isFormat(format) ? [] : `${name}:${format}`)),
    ),
    ...sentence(
      'Unknown variables',
      unknown.map((v) => v.name),
    ),
  ]
}

/** hasHTML looks for tags other than line breaks, outside code. */
const hasHTML = (markdown: string) => /<(?!br\b)\/?[a-z][a-z\d]*[\s/>]/i.test(markdown.replace(/`[^`]*`/g, ''))

const matchers = ['byName', 'byRegexp', 'byNames', 'byFrameRefID', 'byType', 'byValue']
const colourModes = /^(|thresholds|fixed|shades|palette-classic.*|continuous-.*)$/

function ignoredMatcher({ id, options }: Json): string[] {
  if (id === 'byRegexp' && !isPattern(text(options))) return [`byRegexp ${text(options)}`]
  const reducer = text(at(options, 'reducer'))
  if (id === 'byValue' && !canReduce(reducer) && !/^allIs(Null|Zero)$/.test(reducer)) return [`byValue ${reducer}`]
  return matchers.includes(text(id)) ? [] : [text(id)]
}

function transformationOptions(step: Json): string[] {
  const known = transformations.get(text(step.id))
  const operands = step.id === 'calculateField' && at(step, 'options.mode') === 'binary' ? ['left', 'right'] : []
  const filter = text(at(step, 'filter.id')) || 'byRefId'
  return [
    ...(known ? unlisted(step.options, [known]) : []),
    ...operands.flatMap((side) => ((at(step, `options.binary.${side}.matcher.id`) ?? 'byName') === 'byName' ? [] : `binary.${side}`)),
    ...(filter === 'byRefId' ? [] : [`filter = ${filter}`]),
    ...((step.topic ?? 'series') === 'series' ? [] : ['topic']),
  ].map((path) => `${text(step.id)}.${path}`)
}

const calculationsOf = ({ options }: Json): string[] => [
  ...texts(at(options, 'reducers')),
  ...texts(at(options, 'reduce.reducer')),
  ...Object.values(object(at(options, 'fields'))).flatMap((f) => (at(f, 'operation') === 'aggregate' ? texts(at(f, 'aggregations')) : [])),
]

/** panelNotes checks a panel as it was saved, and as it is after upgradePanel. A kind of panel that we do not draw has no notes. */
export function panelNotes(saved: Json, p: Json): string[] {
  const kind = kinds.get(text(p.type))
  if (!kind) return []
  const { options, fieldConfig, ...rest } = p
  const [defaults, overrides] = [object(at(fieldConfig, 'defaults')), objects(at(fieldConfig, 'overrides'))]
  // Grafana only reads a colour that is an object with a mode. Some generators of dashboards write a string.
  const properties = overrides.flatMap((o) => objects(o.properties)).filter(({ id, value }) => id !== 'color' || typeof value !== 'string')
  const settings = (id: string) => [
    at(defaults, id),
    ...properties.filter((property) => property.id === id).map((property) => property.value),
  ]
  const steps = objects(p.transformations).filter((t) => !t.disabled)
  const targets = objects(p.targets).filter((t) => !t.hide && t.expr)
  const links = [...objects(p.links), ...settings('links').flatMap(objects)]
  const old = oldKinds.get(oldKindOf(saved))

  // Grafana keeps the options of an old heatmap when it converts one, and no longer reads them.
  const outer = old
    ? unlisted(saved, [everyPanel, old])
    : unlisted(rest, [everyPanel, p.type === 'heatmap' ? oldKinds.get('heatmap') : undefined])
  const ignored = [
    ...outer,
    ...targets.flatMap((t) => missingInTargets.filter((key) => !isUnset(t[key])).map((key) => `targets.${key}`)),
    ...unlisted(options, [kind.options]),
    ...(p.type === 'text' ? [] : unlisted(defaults, [everyField, kind.field])),
    ...properties.flatMap(({ id, value }) => unlisted(value, [everyField, kind.field], text(id))),
    ...settings('color').flatMap((c) => (colourModes.test(text(at(c, 'mode'))) ? [] : `color.mode = ${text(at(c, 'mode'))}`)),
    ...steps.flatMap(transformationOptions),
  ]
  const calculations = [
    ...texts(at(options, 'reduceOptions.calcs')),
    ...texts(at(options, 'legend.calcs')),
    ...steps.flatMap(calculationsOf),
  ]
  const units = [...settings('unit'), at(options, 'yAxis.unit'), at(options, 'cellValues.unit')].map(text)
  const templates = [p.title, at(options, 'content'), ...settings('displayName'), ...links.map((l) => l.url)]
  return [
    ...sentence(
      'Ignored transformations',
      steps.flatMap(({ id }) => (transformations.has(text(id)) ? [] : text(id))),
    ),
    ...sentence('Ignored options', ignored),
    ...sentence(
      'Ignored overrides',
      overrides.flatMap((o) => ignoredMatcher(object(o.matcher))),
    ),
    ...sentence(
      'Ignored calculations',
      calculations.filter((id) => !canReduce(id)),
    ),
    ...sentence(
      'Units shown as a plain suffix',
      units.filter((unit) => !isUnit(unit)),
    ),
    ...(p.type === 'text' && at(options, 'mode') !== 'code' && hasHTML(text(at(options, 'content'))) ? ['HTML is shown as text.'] : []),
    ...variableNotes([...templates, ...targets.flatMap((t) => [t.expr, t.legendFormat])]),
  ]
}

/** dashboardNotes names what is ignored outside the panels. */
export function dashboardNotes(d: Json): string[] {
  const annotations = objects(at(d, 'annotations.list')).filter((a) => a.enable && !a.builtIn)
  const settings = [
    ['', 'browser', 'default'].includes(text(d.timezone)) ? [] : `timezone = ${text(d.timezone)}`,
    ['', 'monday'].includes(text(d.weekStart)) ? [] : `weekStart = ${text(d.weekStart)}`,
    text(at(d, 'timepicker.nowDelay')) ? `nowDelay = ${text(at(d, 'timepicker.nowDelay'))}` : [],
  ]
  return [
    ...sentence(
      'Ignored annotations',
      annotations.map((a) => text(a.name) || 'unnamed'),
    ),
    ...sentence('Ignored settings', settings.flat()),
    ...variableNotes(objects(at(d, 'templating.list')).flatMap((v) => [v.query, at(v, 'query.query'), v.regex])),
  ]
}
