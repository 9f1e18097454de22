// Package overview summarizes a whole cluster for the web UI: what it ingests and holds, and how its data is replicated to
// other places.
//
// The figures come from the memory of the nodes rather than from stored samples, so they are there from the first second, and
// without self-scraping. The node that gets a request asks the others for their parts. A node that does not respond, or whose
// release lacks the method, is left out and named in a warning.
//
// Counting series and targets takes time in proportion to their number. These counts are reused for a multiple of the time that
// they took, so open browsers cause a bounded load.
package overview
