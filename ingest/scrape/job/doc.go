// Package job has the pure part of scraping, without clock, network and goroutines: which targets are scraped, how, and
// when.
//
//	scrape_configs, scrape_config_files ─► Parse ─► Config
//	                                                  │
//	groups of targets that discovery found ─► Config.Targets ─► Target: URL, labels, limits of its scrapes
//	                                                              ├─ Next: when it is scraped
//	                                                              └─ SampleLabels: what becomes of the labels it exposes
//
// Keys, defaults, validation and labels are the same as in Prometheus.
//
// # Secrets
//
// Parameters may be tokens, and any label or relabelling rule may have a URL with a password. They end up in a target's URL and in
// the errors of its scrapes. Whatever shows one of these must use Config.Redactor, RedactLabels or RedactedRules.
//
// # Scrape times
//
// A target is scraped at k times its interval plus an offset, which is a hash of its public labels: those of its series. So
// the times do not change with restarts, reloads, a move to another node, or a new address of a pod that keeps its labels.
// If two nodes scrape a target, their samples have the same timestamps, and the storage keeps one of them.
package job
