package querier

// ShardReader reads whole shards and their changes, for moves, repair and the change feed. It chooses replicas as a query does,
// but its reads are not queries: the limits of queries do not apply. Its sets fetch one page after the other, so they take little
// memory however large they are, and are not a snapshot: later series may be read at a later time.
type ShardReader struct{ engine *Engine }

// Shards returns the reader of the engine's cluster.
func (e *Engine) Shards() ShardReader { return ShardReader{e} }
