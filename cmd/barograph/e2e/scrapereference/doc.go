// Package scrapereference has only tests. They run the same jobs with Prometheus' scrape package and with a node, and compare the
// stored samples. It is a module of its own, since a node does not link that package.
//
//	mocks ──► scrape.Manager ──► recorder ─┐
//	      └─► node ──► remote read ────────┴─► stories, scrape by scrape
//
// A mock target distinguishes the two scrapers and counts their scrapes, so that the nth scrape of both gets the same
// response.
package scrapereference
