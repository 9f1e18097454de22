// Package scrape scrapes targets periodically and stores their samples.
//
//	jobs of the file ─► finder (discoveries) ─► pool (one job's targets) ─► schedule ─► loop (one target)
//	                                                                                     │ fetch, exposition.Reader, report
//	                                                             backlog ◄─ refused ─────┤
//	                                                                └────── retried ─────┴─► ingest.Appender
//
// # Times
//
// A target is scraped at k x interval + a hash of its public labels. These times depend only on the configuration, so they
// are the same on all nodes and after a restart. All samples of a scrape have exactly that timestamp, including up and
// scrape_*, however late the scrape began; only exposed timestamps are kept. If a scrape takes longer than the interval, the
// next one starts immediately, and missed times are skipped.
//
// If a target exposes up or another series of the report itself, its sample takes the place of the report's, as in Prometheus.
//
// Targets with the same labels write to the same series, so each of them is shifted by a hash of its URL. An exposed timestamp
// is dropped if the target has exposed a newer one for that series.
//
// # Stale markers
//
// A series ends with a stale marker when its target does not expose it any more, when a scrape fails, and when the target is
// gone. The marker has the next timestamp of that target. The storage keeps one sample for each timestamp and prefers values
// to markers, so a marker does no harm if another node scrapes the same target, or if the target returns before that time. A
// target that returns at another address with the same labels continues its series. A node writes no markers when it stops
// or when another node takes over a target. It does if a target that it has scraped recently is gone, since the new owner may
// never have scraped it. Markers of a target that is gone are written an interval late, and only for series that no other
// target has continued.
//
// # Memory
//
// All limits are shares of the node's memory. A scrape fails if its response exceeds 1/16, compressed or not, if its series
// need more than 3/16, or if it is large and the series of all targets would need more than half. Scrapes in progress share
// 1/32 for receiving and 1/32 for parsing, and one at a time may exceed each of these. The others wait, and their timeouts
// are extended by that time. For each of the two, one buffer that fits the largest response is kept between scrapes.
//
// Between scrapes a target has each of its distinct labels in memory once (exposition.Rules.ShareLabels). Buffered samples and
// stale markers keep the labels of their series, so they can be stored after the target or the head has dropped those.
//
// # Writes
//
// Scrapes are collected in batches, of which up to four are written at once. A batch waits for earlier ones that have samples
// of any of its targets, so each target's samples are stored in order. Samples that can't be stored at the moment are
// buffered in memory and retried. One limit covers those and the batches that are being written.
//
// A Scraper is safe for concurrent use. Scraper.mu guards the pools, the schedule and the plan of each loop. The other state
// of a loop belongs to the goroutine that scrapes its target, of which there is one at a time.
package scrape
