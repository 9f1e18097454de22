const pages: Record<string, string> = {
  Rules: 'rules',
  Notifications: 'notifications',
  Routing: 'routing',
  Targets: 'targets',
  Cardinality: 'tsdb-status',
  'Running queries': 'queries',
  Status: 'status',
}

const titles = new RegExp(`\\b(${Object.keys(pages).join('|')})(?= page\\b)`)

/** remedyParts splits a remedy at the pages that it names, as in "the Rules page". Their parts have the page's path. */
export const remedyParts = (remedy: string): { text: string; page?: string }[] =>
  remedy.split(titles).map((text, i) => (i % 2 ? { text, page: pages[text] } : { text }))
