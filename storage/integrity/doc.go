// Package integrity describes what the storage has found to be lost or corrupt. The storage only reports that. In a cluster,
// cluster/replica has it repaired, and a standalone node warns of it.
package integrity
