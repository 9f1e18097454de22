// Converts what Grafana saved before version 7, which many published dashboards still use, to the current model.
import { nameOf } from '../chart/calculations'
import { escapeRegex } from './interpolate'
import { at, type Json, number, object, objects, text, texts } from './json'

/** flattenRows converts rows whose panels span up to 12 columns to a list of panels with positions. */
export function flattenRows(rows: Json[]): Json[] {
  let y = 0
  return rows.flatMap((row) => {
    const h = Math.ceil((Number.parseInt(text(row.height), 10) || 250) / 38)
    const head = { type: 'row', title: row.title, collapsed: row.collapse, repeat: row.repeat, gridPos: { y: y++ } }
    let x = 0
    const panels = objects(row.panels).map((p) => {
      const w = Math.round((number(p.span) ?? 4) * 2)
      if (x + w > 24) [x, y] = [0, y + h]
      x += w
      return { ...p, gridPos: { x: x - w, y, w, h } }
    })
    y += h
    return rows.some((r) => r.showTitle || r.collapse || r.repeat) ? [head, ...panels] : panels
  })
}

/** oldKindOf returns the kind of a panel if it has the old options. Some kinds kept their name when their options changed. */
export function oldKindOf(p: Json): string {
  if (p.type === 'table-old' || (p.type === 'table' && p.styles)) return 'table'
  if (p.type === 'heatmap') return Object.keys(object(p.options)).length ? '' : 'heatmap'
  return ['graph', 'singlestat', 'grafana-piechart-panel', 'text'].includes(text(p.type)) ? text(p.type) : ''
}

const textPanel = (p: Json): Json => ({ options: { content: p.content, mode: p.mode, ...object(p.options) } })

const upgrades = new Map(Object.entries({ graph, singlestat, table, heatmap, text: textPanel, 'grafana-piechart-panel': pie }))

/** upgradePanel converts the old kinds of panels, and returns all others as they are. options.ts lists what it reads. */
export function upgradePanel(p: Json): Json {
  const upgrade = upgrades.get(oldKindOf(p))
  if (upgrade) return { ...p, ...upgrade(p) }
  return at(p, 'options.fieldOptions') && !at(p, 'options.reduceOptions') ? { ...p, ...fieldOptions(p) } : p
}

const calculations = new Map(Object.entries({ avg: 'mean', current: 'lastNotNull', name: 'lastNotNull', total: 'sum' }))
const calculation = (old: string) => calculations.get(old) ?? old
const stacking = (on: unknown, percent?: unknown) => ({ mode: on ? (percent ? 'percent' : 'normal') : 'none', group: text(on) || 'A' })
const fixedColor = (fixedColor: unknown) => ({ mode: 'fixed', fixedColor })
const byAlias = (alias: unknown) => ({ id: text(alias).startsWith('/') ? 'byRegexp' : 'byName', options: alias })

/** override leaves out the properties that are undefined. */
const override = (matcher: Json, properties: Json): Json => ({
  matcher,
  properties: Object.entries(properties).flatMap(([id, value]) => (value === undefined ? [] : { id, value })),
})

const aliasColours = (p: Json) =>
  Object.entries(object(p.aliasColors)).map(([alias, c]) => override(byAlias(alias), { color: fixedColor(c) }))

/** stepsOf pairs n limits with n + 1 colours. Without limits, nothing is coloured. */
function stepsOf(limits: string[], colours: unknown): Json {
  const values = limits.filter((limit) => number(limit) !== undefined)
  return {
    steps: values.length
      ? texts(colours)
          .slice(0, values.length + 1)
          .map((color, i) => ({ color, value: values[i - 1] }))
      : [],
  }
}

const mappingsOf = (old: Json) => objects(number(old.mappingType) === 2 ? old.rangeMaps : old.valueMaps)

const scaleOf = (base: unknown) => ((number(base) ?? 1) > 1 ? { type: 'log', log: base } : { type: 'linear' })
const drawStyle = (o: Json) => (o.bars ? 'bars' : o.lines === false && o.points ? 'points' : o.lines ? 'line' : undefined)

function seriesOverride(o: Json, p: Json, right: Json): Json {
  const rightAxis = {
    unit: right.format ?? 'short',
    min: right.min ?? null,
    max: right.max ?? null,
    'custom.axisPlacement': 'right',
    'custom.axisLabel': right.label ?? '',
    'custom.scaleDistribution': scaleOf(right.logBase),
  }
  return override(byAlias(o.alias), {
    color: o.color ? fixedColor(o.color) : undefined,
    nullValueMode: o.nullPointMode,
    'custom.spanNulls': o.nullPointMode ? o.nullPointMode === 'connected' : undefined,
    'custom.transform': o.transform === 'negative-Y' ? o.transform : undefined,
    'custom.stacking': o.stack === undefined ? undefined : stacking(o.stack, p.percentage),
    'custom.fillOpacity': o.fill === undefined ? undefined : (number(o.fill) ?? 0) * 10,
    'custom.lineWidth': o.lines === false && !o.points ? 0 : o.linewidth,
    'custom.lineStyle': o.dashes ? { fill: 'dash' } : undefined,
    'custom.drawStyle': drawStyle(o),
    'custom.showPoints': o.points === undefined ? undefined : o.points ? 'always' : 'never',
    'custom.hideFrom.legend': o.legend === false || undefined,
    'custom.hideFrom.viz': o.hiddenSeries,
    ...(o.yaxis === 2 && rightAxis),
  })
}

const thresholdColours = new Map(Object.entries({ critical: 'red', warning: 'orange', ok: 'green' }))

function graph(p: Json): Json {
  const [left = {}, right = {}] = p.yaxes ? objects(p.yaxes) : texts(p.y_formats).map((format): Json => ({ format }))
  const legend = object(p.legend)
  const unlisted = Object.entries({ allIsZero: legend.hideZero, allIsNull: legend.hideEmpty }).filter(([, on]) => on)
  const overrides = [
    ...aliasColours(p),
    ...objects(p.seriesOverrides).map((o) => seriesOverride(o, p, right)),
    ...unlisted.map(([reducer]) => override({ id: 'byValue', options: { reducer } }, { 'custom.hideFrom.legend': true })),
    ...objects(at(p, 'fieldConfig.overrides')),
  ]
  const limits = objects(p.thresholds).map((t) => ({
    value: t.value,
    color: thresholdColours.get(text(t.colorMode)) ?? t.lineColor ?? t.fillColor,
  }))
  const defaults = {
    unit: left.format,
    min: left.min,
    max: left.max,
    decimals: p.decimals,
    nullValueMode: p.nullPointMode,
    displayName: at(p, 'fieldConfig.defaults.displayName'),
    links: [...objects(at(p, 'fieldConfig.defaults.links')), ...objects(at(p, 'options.dataLinks'))],
    thresholds: { steps: [{ color: 'transparent' }, ...limits] },
    custom: {
      drawStyle: drawStyle(p),
      lineWidth: p.linewidth,
      showPoints: p.points ? 'always' : undefined,
      lineStyle: p.dashes && { fill: 'dash' },
      fillOpacity: (number(p.fill) ?? 1) * 10,
      stacking: stacking(p.stack, p.percentage),
      spanNulls: p.nullPointMode === 'connected',
      axisLabel: left.label,
      scaleDistribution: scaleOf(left.logBase),
      thresholdsStyle: { mode: limits.length ? 'line' : 'off' },
    },
  }
  const calcs = legend.values ? ['min', 'max', 'avg', 'current', 'total'].filter((c) => legend[c]).map(calculation) : []
  const options = {
    showLegend: legend.show,
    displayMode: legend.alignAsTable ? 'table' : 'list',
    placement: legend.rightSide ? 'right' : 'bottom',
    calcs,
    sortBy: nameOf(calculation(text(legend.sort))),
    sortDesc: legend.sortDesc,
  }
  return { type: 'timeseries', fieldConfig: { defaults, overrides }, options: { legend: options } }
}

function singlestat(p: Json): Json {
  const gauge = at(p, 'gauge.show') === true
  const defaults = {
    unit: p.format,
    prefix: p.prefix,
    // A word is set apart from the number, but not the rest of a unit, such as /s.
    postfix: text(p.postfix).replace(/^\p{L}/u, ' $&'),
    decimals: p.decimals,
    noValue: p.nullText,
    thresholds: stepsOf(text(p.thresholds).split(','), p.colors),
    mappings: mappingsOf(p),
    ...(gauge && { min: at(p, 'gauge.minValue'), max: at(p, 'gauge.maxValue') }),
  }
  const column = objects(p.targets).some((t) => t.format === 'table') ? text(p.tableColumn) : ''
  const fields = column && `/^${escapeRegex(column)}$/`
  const reduceOptions = { calcs: [fields ? 'first' : calculation(text(p.valueName) || 'avg')], fields }
  const options = {
    colorMode: p.colorBackground ? 'background' : p.colorValue ? 'value' : 'none',
    graphMode: at(p, 'sparkline.show') ? 'area' : 'none',
    textMode: p.valueName === 'name' ? 'name' : 'auto',
  }
  return { type: gauge ? 'gauge' : 'stat', fieldConfig: { defaults }, options: { reduceOptions, ...(!gauge && options) } }
}

/** fieldOptions converts the stats and gauges of Grafana 6. */
function fieldOptions(p: Json): Json {
  const { calcs, values, limit, defaults, overrides, thresholds, mappings } = object(at(p, 'options.fieldOptions'))
  const { title, ...config } = { thresholds, mappings, ...object(defaults), ...object(at(p, 'fieldConfig.defaults')) } as Json
  if (Array.isArray(config.thresholds)) config.thresholds = { steps: config.thresholds }
  return {
    options: { ...object(p.options), reduceOptions: { calcs, values, limit } },
    fieldConfig: { defaults: { displayName: title, ...config }, overrides: at(p, 'fieldConfig.overrides') ?? overrides },
  }
}

const cellTypes = new Map(Object.entries({ cell: 'color-background', row: 'color-background', value: 'color-text' }))

/** columnStyle sets every property, so that it replaces another style that matches the same column. */
function columnStyle(s: Json): Json {
  const isNumber = s.type === 'number'
  const hasGroups = /\$\d/.test(text(s.alias))
  return override(
    { ...byAlias(s.pattern), original: true },
    {
      displayName: hasGroups ? '' : (s.alias ?? ''),
      'styles.alias': hasGroups ? s.alias : undefined, // Nothing reads this, so the note names it.
      unit: isNumber ? (s.unit ?? '') : s.type === 'date' ? 'dateTimeAsIso' : '',
      decimals: isNumber ? (s.decimals ?? null) : null,
      mappings: s.type === 'string' ? mappingsOf(s) : [],
      thresholds: stepsOf(texts(s.thresholds), s.colors),
      links: s.link ? [{ title: s.linkTooltip, url: s.linkUrl }] : [],
      'custom.hidden': s.type === 'hidden',
      'custom.cellOptions': { type: cellTypes.get(text(s.colorMode)) ?? 'auto', applyToRow: s.colorMode === 'row' },
    },
  )
}

function table(p: Json): Json {
  const columns = objects(p.columns).map((c) => [calculation(text(c.value)), text(c.text)] as const)
  const renameByName = Object.fromEntries([['Field', 'Metric'], ...columns.map(([id, heading]) => [nameOf(id), heading])])
  const aggregations = [
    { id: 'reduce', options: { reducers: columns.map(([id]) => id) } },
    { id: 'organize', options: { renameByName } },
  ]
  const own = p.transform === 'timeseries_aggregations' ? aggregations : [{ id: p.transform === 'table' ? 'merge' : 'joinByField' }]
  return {
    type: 'table',
    transformations: [...objects(p.transformations), ...own],
    // The first style that matches wins, but among overrides, the last does.
    fieldConfig: { overrides: objects(p.styles).map(columnStyle).reverse() },
    options: { sortBy: [{ index: at(p, 'sort.col'), desc: at(p, 'sort.desc') }] },
  }
}

function pie(p: Json): Json {
  return {
    type: 'piechart',
    fieldConfig: { defaults: { unit: p.format, decimals: p.decimals }, overrides: aliasColours(p) },
    options: { pieType: p.pieType, reduceOptions: { calcs: [calculation(text(p.valueName) || 'current')] } },
  }
}

function heatmap(p: Json): Json {
  return { options: { calculate: p.dataFormat === 'timeseries', yAxis: { unit: at(p, 'yAxis.format') } } }
}
