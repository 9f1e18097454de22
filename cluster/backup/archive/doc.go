// Package archive is the format of backups in a bucket: it reads, writes and prunes them. It needs no running node.
//
//	CLUSTER/manifests/TIME-complete-NUMBER-PARENT-HASH.json.zst      Manifest
//	          │ by checksum
//	          ├──> CLUSTER/catalogs/TIME-HASH.catalog  package catalog: rules, pushed groups, metadata and deletions
//	          └──> CLUSTER/lists/TIME-HASH.json.zst    List, one for each day
//	                 │ by checksum
//	                 └──> CLUSTER/data/DAY/TIME-HASH.bundle    package bundle: series with their chunks
//
// CLUSTER is the ID of the cluster that wrote the backup, TIME when the object was written, and HASH the beginning of its
// SHA-256. NUMBER orders the manifests, and PARENT is the HASH of the previous one. docs/internals/formats/backup.md describes the documents.
//
// # Invariants
//
//   - An object is never changed: its key contains its checksum.
//   - A manifest is written after everything that it names, and pruned before any of that.
//   - Each manifest describes a whole backup. Consecutive manifests share the objects that have not changed.
//   - A listing of the manifests shows their History: their order, and whether two writers have forked it.
//   - Nothing depends on conditional writes or on the modification times of the bucket.
//
// An Archive is safe for concurrent use.
package archive
