import { type Histogram, type Instant, nameOf, type Series } from './answer'

// Files as in RFC 4180, made for spreadsheets. Those guess the type of each field, even of a quoted one: 007 becomes a number, 1-2 a
// date, and =A1 a formula. So text that could be mistaken is written as a formula that returns it: ="007".

const mistakable = [
  /^[^\p{L}_/{]/u, // Numbers, dates, times, formulas, and what has white space before it.
  /^(true|false)\s*$/i,
  /^(jan|feb|m[aä]r|apr|ma[iy]|ju[nl]|aug|sep|o[ck]t|nov|de[cz])(r?uary?|ch|z|il|[eiy]|ust|t|t?ember|ober)?[\s.,/-]*\d[\d\s.,:/-]*([ap]m)?$/iu,
  /[;\t\r\n]/, // Where the separator is not a comma, these would begin a new cell, which could be a formula.
]

// Excel's limits, in characters, are 255 for a string in a formula and 8192 for the formula.
const formulaPieces = /[;\t\r\n]|[^;\t\r\n]{1,120}/gu
const maxFormula = 8192

/** textCell returns a cell that a spreadsheet shows as this text. */
export function textCell(text: string): string {
  if (!mistakable.some((pattern) => pattern.test(text))) return text
  const pieces = (text.match(formulaPieces) ?? []).map((s) =>
    /^[;\t\r\n]$/.test(s) ? `CHAR(${s.charCodeAt(0)})` : `"${s.replaceAll('"', '""')}"`,
  )
  const formula = `=${pieces.join('&')}`
  return formula.length <= maxFormula ? formula : `'${text.replace(/[;\t\r\n]/g, "$&'")}`
}

/** valueCell has all digits that the server sent. Infinities are text, since their sign would begin a formula. */
function valueCell(value: string | Histogram): string {
  if (typeof value !== 'string') return JSON.stringify(value)
  return Number.isFinite(Number(value)) ? value : textCell(value)
}

const timeHeading = 'Time (UTC)'
const timeCell = (seconds: number) =>
  new Date(Math.round(seconds * 1000))
    .toISOString()
    .replace('T', ' ')
    .replace(/(\.000)?Z$/, '')

const quote = (cell: string) => (/[",\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)
const fileOf = (rows: string[][]) => rows.map((row) => `${row.map(quote).join(',')}\r\n`).join('')

const samplesOf = (s: Series) => [...(s.values ?? []), ...(s.histograms ?? [])].sort((a, b) => a[0] - b[0])

/** graphCSV has a row for each step and a column for each series. */
export function graphCSV(series: Series[]): string {
  const rows = new Map<number, string[]>()
  series.forEach((s, column) => {
    for (const [time, value] of samplesOf(s)) {
      const row = rows.get(time) ?? new Array<string>(series.length).fill('')
      row[column] = valueCell(value)
      rows.set(time, row)
    }
  })
  const names = series.map((s) => (Object.keys(s.metric).length ? textCell(nameOf(s.metric)) : 'Value'))
  return fileOf([[timeHeading, ...names], ...[...rows].sort((a, b) => a[0] - b[0]).map(([time, row]) => [timeCell(time), ...row])])
}

/** tableCSV has a row for each sample and a column for each label. */
export function tableCSV(answer: Instant): string {
  if (answer.resultType === 'scalar' || answer.resultType === 'string') {
    const [time, value] = answer.result
    return fileOf([
      [timeHeading, 'Value'],
      [timeCell(time), answer.resultType === 'string' ? textCell(value) : valueCell(value)],
    ])
  }
  const series: Series[] =
    answer.resultType === 'matrix'
      ? answer.result
      : answer.result.map((s) => ({ metric: s.metric, values: s.value && [s.value], histograms: s.histogram && [s.histogram] }))
  const names = [...new Set(series.flatMap((s) => Object.keys(s.metric)))].sort()
  const rows = series.flatMap((s) => {
    const labels = new Map(Object.entries(s.metric))
    const cells = names.map((name) => textCell(labels.get(name) ?? ''))
    return samplesOf(s).map(([time, value]) => [...cells, timeCell(time), valueCell(value)])
  })
  return fileOf([[...names.map(textCell), timeHeading, 'Value'], ...rows])
}

/** download saves a file, named after its content and the end of its time range in milliseconds. */
export function download(csv: string, content: 'graph' | 'table', end: number) {
  // Without a byte order mark, Excel does not read the file as UTF-8.
  const href = URL.createObjectURL(new Blob(['\ufeff', csv], { type: 'text/csv;charset=utf-8' }))
  const time = new Date(end).toISOString().replace(/[-:]|\.\d+/g, '')
  Object.assign(document.createElement('a'), { href, download: `barograph-${content}-${time}.csv` }).click()
  setTimeout(() => URL.revokeObjectURL(href), 60e3) // Some browsers read it only after the user has chosen a folder.
}
