/** Labels by their names. */
export type Labels = Record<string, string>

const plain = /^[^\s"=,{}]+$/

/** showLabels writes labels as job=node instance=a:9100, which can be typed into the search as it is. */
export function showLabels(labels: Labels, without?: (name: string, value: string) => boolean): string {
  const all = []
  for (const [name, value] of Object.entries(labels)) if (!without?.(name, value)) all.push(name + '=' + (plain.test(value) ? value : JSON.stringify(value)))
  return all.join(' ')
}

/** searchable is what a search looks through: the texts of a row and its labels. */
export function searchable(texts: (string | undefined)[], ...labels: Labels[]): string {
  let all = texts.join('\n')
  for (const set of labels) for (const name in set) all += '\n' + name + '="' + set[name] + '"'
  return all.toLowerCase()
}

const quoted = String.raw`"(?:[^"\\]|\\.)*"`
const equality = String.raw`(${quoted}|[^\s"=!~,{}]+)=(${quoted})`
const selector = new RegExp(String.raw`^\s*\{\s*(?:${equality}[\s,]*)+\}\s*$`)

/** unquote reads a JSON string. Of any other text, such as "C:\data", it only removes the quotes. */
function unquote(text: string): string {
  if (!text.startsWith('"')) return text
  try {
    return JSON.parse(text)
  } catch {
    return text.slice(1, -1)
  }
}

/** selectorWords returns the ways in which a row may have each label of a selector of equalities. The values may hold any character. */
function selectorWords(search: string, has: (label: string) => boolean): string[][] {
  return [...search.matchAll(new RegExp(equality, 'g'))].flatMap(([word, key = '', value = '']) => {
    const name = unquote(key).toLowerCase()
    return has(name) ? [[`\n${name}="${unquote(value).toLowerCase()}"`, word.toLowerCase()]] : []
  })
}

/**
 * finder reads a search: each of its words must be there, in any order, in capitals or not. job=node wants a label whose value begins so, and
 * job="node" just that value. A selector can be pasted as it is, and a value with spaces stands in quotes. Labels that has does not know are left out of a
 * selector: alerts get the external labels when they are sent.
 */
export function finder(search: string, has = (_label: string) => true): (text: string) => boolean {
  const words = selector.test(search) ? selectorWords(search, has) : typedWords(search, has)
  return (text) => words.every((ways) => ways.some((w) => text.includes(w)))
}

function typedWords(search: string, has: (label: string) => boolean): string[][] {
  // Braces and commas of a selector part its words, as spaces do.
  const text = search.toLowerCase().replace(/(^|\s)\{/g, ' ').replace(/"[,}]/g, '" ')
  const pasted = /^\s*\{.*\}\s*$/s.test(search)
  return (text.match(/(?:"[^"]*"?|[^\s"])+/g) ?? []).flatMap((word) => {
    const [, name, value, end] = /^([a-z_][\w.:]*)="?([^"]*)("?)$/.exec(word) ?? []
    if (name && pasted && !has(name)) return []
    return [name ? ['\n' + name + '="' + value + end, word] : [word.replace(/^"([^"]*)"?$/, '$1')]]
  })
}
