// Finds the words that tell the names in a legend apart, so that a name that does not fit can be shortened elsewhere.
//
// The names form a tree of their words. A word that follows a fork of the tree is kept, since it is the first in which its name
// differs from some other name. Any two names therefore differ in a word that is kept.

export interface NamePart {
  text: string
  /** Whether the part is only shortened after all others. */
  kept: boolean
}

type Tree = Map<string, Tree>

// A word includes the punctuation before it. Dots belong to words, as in an IP address. Longer words than this count as several.
const wordPattern = /[^\p{L}\p{M}\p{N}.]{0,4}[\p{L}\p{M}\p{N}.]{1,16}|./gsu

// Shortening fewer characters than this would gain little beside the ellipsis.
const minShortened = 12

/** splitNames returns the parts of each name. */
export function splitNames(names: string[]): NamePart[][] {
  // The empty word at the end makes a fork where one name is the beginning of another.
  const allWords = names.map((name) => [...(name.match(wordPattern) ?? []), ''])

  const root: Tree = new Map()
  for (const words of allWords) {
    let tree = root
    for (const word of words) {
      const subtree: Tree = tree.get(word) ?? new Map()
      tree.set(word, subtree)
      tree = subtree
    }
  }

  return allWords.map((words) => partsOf(words, root))
}

function partsOf(words: string[], root: Tree): NamePart[] {
  const marked: NamePart[] = []
  let tree = root
  for (const text of words.filter(Boolean)) {
    marked.push({ text, kept: tree.size > 1 })
    tree = tree.get(text) ?? tree
  }

  const runs = joined(marked)
  const isLast = (i: number) => i === runs.length - 1
  const parts = joined(runs.map(({ text, kept }, i) => ({ text, kept: kept || (text.length < minShortened && !isLast(i)) })))

  // If only the beginning is kept, the name can simply lose its end.
  const differsLater = parts.slice(1).some((part) => part.kept)
  return differsLater ? parts : [{ text: words.join(''), kept: true }]
}

/** joined merges neighbouring parts of the same kind. */
function joined(parts: NamePart[]): NamePart[] {
  const result: NamePart[] = []
  for (const part of parts) {
    const last = result.at(-1)
    if (last?.kept === part.kept) last.text += part.text
    else result.push({ ...part })
  }
  return result
}
