package querier

// ShardReader reads whole shards and their changes, for moves, repair and the change feed. It chooses replicas as a query does,
// but its reads are not queries: they wait in no queue of this node, and its limits for queries do not apply.
type ShardReader struct{ engine *Engine }

// Shards returns the reader of the engine's cluster.
func (e *Engine) Shards() ShardReader { return ShardReader{e} }
