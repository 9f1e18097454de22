// WebKitGTK calls its language "C" where the system has none, which Intl refuses, and with it the library of graphs.
try {
  new Intl.NumberFormat(navigator.language)
} catch {
  Object.defineProperty(navigator, 'language', { value: 'en-US' })
}

export {}
