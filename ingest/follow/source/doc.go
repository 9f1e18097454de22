// Package source answers the copy of a region: which sample times have changed, and which samples are there. Any node
// answers for all nodes of its region. Nothing is kept for a standby but the state of its session, so a standby that does not
// ask costs nothing.
//
// # Marks
//
// A cursor says at which state of each node's storage the changes were asked for:
//
//	mark = version u8 (1) | varint time in ms | uvarint deleted | uvarint n | (node 16 bytes | u64 life | uvarint count)...
//
// A stamp of package changes identifies a moment in one life of a storage. Each acknowledged sample is on a quorum of
// replicas, so it is among the changes of those nodes that answer and have not been restarted since, if these are enough.
// A node that does not answer keeps its old stamp in the new cursor, and tells its changes later. If too few nodes know
// their changes, all times are doubtful. After the restart of a single one those are since some minutes before the last
// mark: samples that were on their way to the replicas at that moment could otherwise be missed.
//
// # Deletions
//
// Deletions has what users have deleted in the last 30 days, with numbers. The cursor has that of the last one which the standby knows.
// The later ones come before the changes, and the standby carries them out first: so it reads again what was written since.
//
// # Samples
//
// Samples are read as a query reads them: from replicas that have them all, or from several together. Shards that can't
// be read are reported as missing, and the others are sent. At most pieceSamples samples are in memory at once.
//
// Mostly the samples of the last minute are wanted, a few of each series. Then finding the series takes longer than reading
// them. So each session has a Poller for those that this node has in memory itself. It passes them in the order in which
// they lie there, and without the labels that the standby knows.
package source
