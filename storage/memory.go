package storage

import "runtime"

// SeriesMemory describes the memory of the series in the head.
type SeriesMemory struct {
	// Series is their number.
	Series int
	// LabelBytes is the memory of their index, and what a flush needs for their labels.
	LabelBytes int64
	// CostBytes is the sum of their chunk.ShortCost. Like LabelBytes, it is freed only when series are removed.
	CostBytes int64
	// UsedBytes is all that they take now, and the closed chunks that wait to be spilled.
	UsedBytes int64
}

// SeriesMemory returns the memory of the series in the head. It is cheap enough for every write.
func (db *DB) SeriesMemory() SeriesMemory {
	m := db.head.Memory()
	return SeriesMemory{
		Series: db.head.Active(), LabelBytes: m.Index + db.flushedLabelBytes(), CostBytes: m.Costs, UsedBytes: m.Total() + m.Unspilled,
	}
}

// LabelBytes returns about how much memory the labels of the head's series need.
func (db *DB) LabelBytes() int64 {
	stored, _ := db.head.LabelBytes()
	return stored + db.flushedLabelBytes()
}

// flushedLabelBytes returns the memory that a flush needs for labels. The head stores each label once, but a flush has the
// complete labels of one range of shards at a time.
func (db *DB) flushedLabelBytes() int64 {
	_, expanded := db.head.LabelBytes()
	return expanded >> flushBits(db.head.Active(), db.ShardBits())
}

// excessBytes returns by how much the head exceeds its memory. It ignores the growth between two checks of the budget.
func (db *DB) excessBytes() int64 {
	limit := db.opts.SeriesBytes
	if used := db.SeriesMemory().UsedBytes; limit > 0 && used > limit+limit/16 {
		return used - limit
	}
	return 0
}

// replayWorkers returns the number of goroutines that decode records. Each has several in memory, and a small container without a
// limit on its CPU sees all cores of its machine.
func (db *DB) replayWorkers() int {
	const bytesPerWorker = 64 << 20
	if db.opts.SeriesBytes == 0 {
		return runtime.GOMAXPROCS(0)
	}
	return min(runtime.GOMAXPROCS(0), max(int(db.opts.SeriesBytes/bytesPerWorker), 2))
}
