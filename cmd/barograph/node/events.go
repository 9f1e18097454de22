package node

import (
	"time"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/wal"
)

// tornMessage explains an incomplete record at the end of the log.
const tornMessage = "Cut an incomplete record from the end of the write-ahead log. This is normal after a crash or a power loss: the record was not acknowledged yet. " +
	"If the disk has lost synced data, or the files were copied from a running node, acknowledged samples may be missing; " +
	"in a cluster, repair compares the replicas and copies them"

// storageEvents returns the functions that log the storage's events.
func (n *Node) storageEvents() storage.Events {
	l := n.logger
	return storage.Events{
		WAL: wal.Events{
			TornTail: func(t wal.TornTail) {
				l.Warn(tornMessage, "segment", t.Segment, "offset", t.Offset, "bytes", t.Bytes)
			},
			Damaged: func(d wal.Damage) {
				n.corruptions.Add(1)
				l.Error("Skipped corrupt records in the write-ahead log", "damage", d.String())
			},
			DiskFull: func(err error) {
				l.Error("Disk full: the write-ahead log accepts no records until space is available", "err", err)
			},
			DiskFree: func() { l.Info("Disk space is available again; the write-ahead log accepts records") },
			Failed: func(err error) {
				l.Error("The write-ahead log has failed; shutting down", "err", err)
			},
			Checkpointed: func(c wal.CheckpointInfo) {
				l.Info("Wrote a checkpoint of the write-ahead log", "segment", c.Segment, "bytes", c.Bytes,
					"segments_removed", c.SegmentsRemoved, "duration", c.Duration)
			},
		},
		Replaying:      func(read, all int) { n.replay.Store(&api.WALReplay{Max: all, Current: read}) },
		ReplayProgress: func(p storage.ReplayProgress) { n.monitor.SetReplay(p) },
		Replayed: func(r storage.ReplayInfo) {
			n.monitor.EndReplay()
			n.replay.Store(&api.WALReplay{Max: r.Segments, Current: r.Segments})
			l.Info("Replayed the write-ahead log", "series", r.Series, "segments", r.Segments, "records", r.Records,
				"damaged", r.Damaged, "lost", r.Lost, "lost_from_segment", r.LostFrom, "duration", r.Duration)
			if r.ExcessBytes > 0 {
				l.Warn("The write-ahead log has more series than fit into the memory budget. All of them were loaded; "+
					"give the node more memory, since the operating system may kill it", "excess_bytes", r.ExcessBytes, "budget_bytes", int64(n.memory))
			}
		},
		Flushed: func(f storage.FlushInfo) {
			l.Info("Flushed the head", "parts", f.Parts, "series", f.Series, "samples", f.Samples,
				"bytes", f.Bytes, "duration", f.Duration)
		},
		Sealed: func(s storage.SealInfo) {
			l.Info("Sealed a day", "day", s.Day, "parts", s.Parts, "series", s.Series, "samples", s.Samples,
				"bytes_before", s.BytesIn, "bytes_after", s.BytesOut, "duration", s.Duration)
		},
		Restored: func(cause error) {
			l.Warn("Restored the chunks of a damaged scratch file from the write-ahead log; check the disk", "err", cause)
		},
		Unprocessed: func(u storage.UnprocessedInfo) {
			l.Error("Could not process a series, and kept it as it is; other series are not affected. If its queries fail, delete it for this time",
				"series", u.Series.String(), "from", time.UnixMilli(u.Mint).UTC(), "to", time.UnixMilli(u.Maxt).UTC(), "err", u.Err)
		},
		Background: func(what string, err error) {
			l.Error("Background work of the storage failed; retrying", "what", what, "err", err)
		},
		Full: func(full bool, free uint64) {
			if full {
				l.Error("Disk nearly full: rejecting writes; queries continue", "free", free)
			} else {
				l.Info("Disk space is available again; accepting writes", "free", free)
			}
		},
		Dropped: func(d storage.DropInfo) {
			l.Info("Freed the disk space of shards that other nodes hold", "part", d.Part, "freed", d.Freed, "written", d.Written, "duration", d.Duration)
		},
		Damaged: func(d integrity.Damage) {
			select {
			case n.damages <- d:
			default: // The channel is full. The next read of the part reports the damage again.
			}
		},
		Waiting: func(waiting bool, err error) {
			if waiting {
				l.Error("Disk full: the store is paused until space is available; queries continue", "err", err)
			} else {
				l.Info("Disk space is available again; the store continues")
			}
		},
		Folded: func(i storage.SealInfo) {
			l.Info("Downsampled old samples", "from", i.Day, "parts", i.Parts, "series", i.Series, "bytes_before", i.BytesIn, "bytes_after", i.BytesOut, "duration", i.Duration)
			if i.Ignored > 0 || i.Displaced > 0 {
				l.Warn("Ignored samples that overlap downsampled windows; nothing is lost if they were sent twice", "from", i.Day,
					"samples", i.Ignored, "displaced", i.Displaced)
			}
		},
		Retained: func(part string) { l.Info("Deleted a part because of the retention", "part", part) },
	}
}
