// The options that a panel may have without getting a note. Every other option that is set is named in the note (notes.ts).
//
// An entry is a path, and covers everything below it. With =a|b, it only covers those values: the ones that we implement, or the default.
// Braces stand for several entries. An option that is null, false or empty counts as not set.

/** Options lists what we implement, and what is cosmetic: what changes no value, unit, row, order or threshold colour. */
export interface Options {
  implemented: string
  cosmetic?: string
}

export const everyPanel: Options = {
  implemented: `id type title description gridPos span repeat repeatDirection maxPerRow datasource libraryPanel interval maxDataPoints
    timeFrom timeShift links targets transformations fieldConfig.overrides`,
  cosmetic: `pluginVersion transparent hideTimeOverride cacheTimeout queryCachingTTL scopedVars repeatIteration repeatedByRow height minSpan
    editable error isNew $$hashKey`,
}

/**
 * The options of a query that we lack, although Grafana's Prometheus data source reads them. Queries are the exception to the rule above:
 * they keep the state of Grafana's editor, and the options of any data source that they once had, none of which has an effect.
 */
export const missingInTargets = ['adhocFilters', 'groupByKeys', 'scopes']

/** The options of fields, in the defaults and in overrides. Value mappings and colours are checked by what they contain. */
export const everyField: Options = {
  implemented: `unit decimals min max fieldMinMax displayName noValue prefix postfix mappings thresholds links color.fixedColor
    color.seriesBy=last|min|max color.mode`,
  cosmetic: 'unitScale description filterable nullValueMode=null|connected',
}

const reducing = 'reduceOptions.{calcs,fields,values,limit}'
const figure = 'fieldOptions orientation text sizing minVizHeight minVizWidth maxVizHeight'
const hiding = 'custom.hideFrom.{legend,tooltip,viz}'

/** The kinds of panels that we draw, with their own options and those of their fields. */
export const kinds = new Map<string, { options: Options; field?: Options }>(
  Object.entries({
    timeseries: {
      options: {
        implemented: 'legend.{showLegend,displayMode,placement,calcs,sortBy,sortDesc}',
        cosmetic: 'legend.{width,asTable,isVisible} tooltip tooltipOptions annotations alertThreshold',
      },
      field: {
        implemented: `${hiding} nullValueMode custom.{drawStyle,lineWidth,lineStyle,fillOpacity,stacking,spanNulls,thresholdsStyle}
          custom.{axisLabel,axisPlacement,axisSoftMin,axisSoftMax} custom.transform=negative-Y custom.scaleDistribution.log
          custom.scaleDistribution.type=linear|log`,
        cosmetic: `custom.{axisBorderShow,axisCenteredZero,axisColorMode,axisGridShow,axisWidth,barAlignment,barWidthFactor,fillBelowTo}
          custom.{gradientMode,lineInterpolation,pointSize,showPoints,showValues}`,
      },
    },
    stat: {
      options: {
        implemented: `${reducing} colorMode graphMode textMode`,
        cosmetic: `${figure} justifyMode wideLayout percentChangeColorMode`,
      },
    },
    gauge: { options: { implemented: `${reducing} showThresholdMarkers`, cosmetic: `${figure} showThresholdLabels` } },
    bargauge: { options: { implemented: reducing, cosmetic: `${figure} displayMode showUnfilled valueMode namePlacement legend` } },
    piechart: {
      options: {
        implemented: `${reducing} pieType sort`,
        cosmetic: 'displayLabels tooltip text legend.{showLegend,displayMode,placement,values,width}',
      },
      field: { implemented: hiding },
    },
    table: {
      options: {
        implemented: 'sortBy frameIndex',
        cosmetic:
          'showHeader showTypeIcons cellHeight enablePagination frozenColumns maxRowHeight footer.{enablePagination,fields,reducer,countRows}',
      },
      field: {
        implemented: `${hiding} custom.{hidden,width,minWidth} custom.cellOptions.applyToRow custom.cellOptions.type=auto|color-text|color-background|gauge
          custom.displayMode=auto|color-text|color-background|color-background-solid|basic|gradient-gauge|lcd-gauge`,
        cosmetic: 'custom.{align,filterable,inspect,wrapText,wrapHeaderText} custom.cellOptions.{mode,valueDisplayMode,wrapText}',
      },
    },
    heatmap: {
      options: {
        implemented: 'calculate cellValues.unit yAxis.unit rowsFrame.layout=auto|le|unknown',
        cosmetic: `cellGap cellRadius color exemplars legend tooltip showValue selectionMode rowsFrame.value cellValues.decimals
          yAxis.{axisPlacement,axisLabel,axisWidth,decimals} filterValues.le=0|1e-9 calculation.{xBuckets,yBuckets}.mode
          calculation.yBuckets.scale.type=linear`,
      },
      field: { implemented: `${hiding} custom.scaleDistribution.type=linear` },
    },
    'state-timeline': {
      options: { implemented: 'mergeValues', cosmetic: 'alignValue rowHeight showValue perPage legend tooltip' },
      field: { implemented: `${hiding} custom.spanNulls`, cosmetic: 'custom.{fillOpacity,lineWidth,axisPlacement,axisWidth}' },
    },
    text: { options: { implemented: 'content mode', cosmetic: 'code' } },
  }),
)

/** The options of the old kinds of panels, which legacy.ts converts. */
export const oldKinds = new Map<string, Options>(
  Object.entries({
    graph: {
      implemented: `aliasColors bars lines points dashes decimals fill linewidth nullPointMode percentage stack y_formats options.dataLinks
        legend.{show,values,alignAsTable,rightSide,min,max,avg,current,total,sort,sortDesc,hideZero,hideEmpty} xaxis.mode=time
        yaxes.{format,label,logBase,min,max} thresholds.{value,op,colorMode,lineColor,fillColor} thresholds.yaxis=left
        seriesOverrides.{alias,color,fill,linewidth,stack,yaxis,legend,hiddenSeries,lines,bars,points,dashes,nullPointMode}
        seriesOverrides.transform=negative-Y fieldConfig.defaults.{displayName,links}`,
      cosmetic: `dashLength spaceLength fillGradient pointradius steppedLine renderer tooltip alert options.alertThreshold x-axis y-axis yaxis
        xaxis.{show,values,name,buckets} yaxes.{show,decimals,$$hashKey} legend.sideWidth thresholds.{fill,line,$$hashKey}
        grid.{leftLogBase,rightLogBase}=1 grid.{threshold1Color,threshold2Color} fieldConfig.defaults.{unit,custom}
        seriesOverrides.{pointradius,zindex,fillGradient,fillBelowTo,steppedLine,dashLength,spaceLength,hideTooltip,$$hashKey}`,
    },
    singlestat: {
      implemented: `format decimals prefix postfix valueName tableColumn thresholds colors colorBackground colorValue nullText mappingType
        valueMaps rangeMaps gauge sparkline nullPointMode=connected|null`,
      cosmetic: 'mappingTypes valueFontSize prefixFontSize postfixFontSize colorPrefix colorPostfix tooltip fieldConfig.defaults.custom',
    },
    table: {
      implemented: `transform=table|timeseries_to_columns|timeseries_aggregations columns sort styles.{pattern,alias,type,unit,decimals}
        styles.{colors,colorMode,thresholds,mappingType,valueMaps,rangeMaps,link,linkUrl,linkTooltip}`,
      cosmetic: `fontSize pageSize scroll showHeader fieldConfig.defaults.custom styles.{align,dateFormat,linkTargetBlank,preserveFormat,$$hashKey}`,
    },
    'grafana-piechart-panel': {
      implemented: 'format decimals valueName pieType aliasColors combine.threshold=0 nullPointMode=connected',
      cosmetic: 'legend legendType breakPoint fontSize strokeWidth combine.label fieldConfig.defaults.custom',
    },
    heatmap: {
      implemented: 'dataFormat yAxis.format yAxis.logBase=1 yBucketBound=auto|upper',
      cosmetic:
        'cards color heatmap hideZeroBuckets highlightCards legend tooltip tooltipDecimals xAxis yAxis.{show,decimals} fieldConfig.defaults.custom',
    },
    text: { implemented: 'content mode options.{content,mode}', cosmetic: 'style options.code fieldConfig.defaults' },
  }),
)

const joining = { implemented: 'byField mode=outer|outerTabular|inner' }

/** The transformations that we implement. */
export const transformations = new Map<string, Options>(
  Object.entries({
    calculateField: {
      implemented: `alias replaceFields timeSeries mode=reduceRow|binary reduce.{reducer,include} binary.operator=+|-|*|/ binary.{left,right}`,
      cosmetic: 'binary.reducer unary window cumulative index',
    },
    filterFieldsByName: { implemented: '{include,exclude}.{names,pattern}' },
    groupBy: { implemented: 'fields' },
    joinByField: joining,
    labelsToFields: { implemented: 'keepLabels valueLabel mode=columns' },
    merge: { implemented: '', cosmetic: 'reducers' },
    organize: { implemented: 'excludeByName includeByName indexByName renameByName orderByMode=manual' },
    reduce: { implemented: 'reducers labelsToFields mode=seriesToRows|reduceFields' },
    renameByRegex: { implemented: 'regex renamePattern' },
    seriesToColumns: joining,
    sortBy: { implemented: 'sort', cosmetic: 'fields' },
  }),
)
