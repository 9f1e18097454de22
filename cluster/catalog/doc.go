// Package catalog defines the state of a cluster beside its samples: the rule groups of the rule API, pushed groups, the
// state of the built-in Alertmanager, metadata and recent deletions. Backups, snapshots and standbys all carry this one definition.
//
//	                  ┌─► backup, snapshot ── Send ──► Importer (ingest/bulk): adds what the target lacks
//	node ── Catalog ──┤
//	                  └─► standby (ingest/standby): mirrors the groups, and compares Digests to find those that changed
//
// A catalog holds nothing that changes with each sample, so an idle cluster always has the same one. The values of pushed
// groups and the state of alerting rules are read from the samples instead. A catalog is therefore imported after its samples.
//
// A Snapshot describes a snapshot directory: its cluster, its node and the shards that it holds. A SnapshotCoverage says what it lacks.
//
// docs/internals/formats/catalog.md defines the encodings. An Origin is safe for concurrent use.
package catalog
