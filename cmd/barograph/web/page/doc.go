// Package page is the web page of a node: queries, dashboards, alerts, rules, targets, the cluster and its problems.
//
//	src, index.html ── npm run build ──> built ── embedded ──> Handler
//
// It consists of static files. They only send requests to the HTTP API of their own node, with relative addresses. So
// the page works under any prefix, and under the security policy that the node sends. It uses Preact, uPlot for the
// graphs, CodeMirror with Prometheus' own extension for the editor, and the lexer of marked for Markdown.
//
// # Changing it
//
// With Node.js 26 or newer, `make page` builds the files again. They are part of the repository, so that a node can be
// built with Go alone. `make check` compares them with the sources. `npm run dev` shows changes as files are saved,
// beside a node on port 11013.
//
//	src/app      addresses, requests to the API, settings, times, colours, and what pages have in common
//	src/ui       shared components: cards, controls, badges and icons
//	src/pages.ts the list of pages; one folder for each subject
//	browser      tests in Chromium, Firefox and WebKit, a separate module
//
// A view reads with useAsk, and shows the result within Loaded, which tells a current answer from one that is missing, outdated,
// incomplete or denied. It changes things with useAction or ActionButton, which run a task once and always show its outcome.
package page
