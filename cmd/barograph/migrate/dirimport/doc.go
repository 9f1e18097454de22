// Package dirimport sends the data directories of Prometheus and Barograph to a running server. It implements
// `barograph import DIRECTORY...`, and `barograph import URL`, which copies from another running server in the same way.
//
//	Prometheus blocks, WAL ── promdata ──┐
//	a running server ─────── urlsource ──┼─ relabel ─ merge ─► bulk.Sender    chunks and windows, as they are stored
//	Barograph store ── storage.DB ───────┘
//
// All directories are read together, one time range after another. A range is a day (UTC), or a month that a Barograph
// directory has downsampled. Within a range, each block or store yields its series in the order of their fingerprints,
// and these runs are merged. This matters for three reasons:
//
//   - The server downsamples old samples as they arrive, and cannot combine two windows for the same time. So all
//     samples of a series and day must arrive together, even if they come from overlapping blocks, from several
//     directories, or from series that relabelling has made identical.
//   - The server compares each request with the data that it has for the same fingerprints and days, which is cheap only
//     if the request covers a narrow range of both.
//   - A range is acknowledged before the next one begins, so a single timestamp is enough to resume an import.
//
// The newest range is sent first, so that dashboards work early.
//
// The state of Prometheus' alerts is sent before the samples. Metadata, exemplars and the catalogs of snapshots follow
// them. Data that cannot be read or is rejected does not stop the import: it is listed in the error at the end. So is what a
// Barograph source is known to lack, and what the server leaves out for its own windows and values (missing.go).
//
// An import from a running server also reads what the target already has: to warn if both have scraped the same time (overlap.go),
// and to undo VictoriaMetrics' rounding where the two meet (seam.go).
//
// An import from Prometheus must not store a second copy of the series that it has sent by remote write. A running server states its
// external labels (external.go), and those of a directory are inferred from what the target has (duplicates.go).
//
// Nothing is written to the directories. Large write-ahead logs of Prometheus, and Barograph stores whose labels are
// changed, are sorted through a temporary file. So is each day of a running server (url.go), and so are the samples of a text
// import (text.go) and the overlapping parts of a backup (sorter.go).
package dirimport
