package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// checkpointSync is the amount after which parts of a checkpoint are synced early, so that the final sync does not delay
// those of the log.
const checkpointSync = 4 << 20

// Checkpoint replaces all segments before seg, which Cut returned, by the records that write emits. They must contain
// everything of those segments. The checkpoint becomes valid atomically, by a rename, and the files that it replaces are
// removed afterwards: a crash leaves the old state or the new. If write fails nothing has changed. Appends continue
// meanwhile; only one checkpoint runs at a time.
func (w *WAL) Checkpoint(seg uint64, write func(emit func(record []byte) error) error) error {
	w.checkpointing <- struct{}{}
	defer func() { <-w.checkpointing }()
	begin := time.Now()
	if err := w.mayCheckpoint(seg); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	info := CheckpointInfo{Segment: seg}
	if err := w.writeCheckpoint(&info, write); err != nil {
		return fmt.Errorf("write checkpoint %d: %w", seg, err)
	}
	w.removing.Lock()
	info.SegmentsRemoved = w.forget(seg)
	err := removeLeftovers(w.dir, seg)
	w.removing.Unlock()
	if err != nil {
		return err
	}
	info.Duration = time.Since(begin)
	w.metrics.checkpoints.Observe(info.Duration.Seconds())
	if f := w.opts.Events.Checkpointed; f != nil {
		f(info)
	}
	return nil
}

// mayCheckpoint returns an error if there is no such segment, or if the log has failed: then it may have less than the
// checkpoint's writer assumes.
func (w *WAL) mayCheckpoint(seg uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(w.mu.err, ErrFailed) {
		return w.mu.err
	}
	if !slices.ContainsFunc(w.mu.segments, func(s segment) bool { return s.number == seg }) {
		return fmt.Errorf("there is no segment %d", seg)
	}
	return nil
}

// writeCheckpoint writes and syncs a complete file.
func (w *WAL) writeCheckpoint(info *CheckpointInfo, write func(emit func(record []byte) error) error) error {
	fs, temporary := w.dir.fs, w.dir.temporary(info.Segment)
	err := w.fillCheckpoint(temporary, info, write)
	if err == nil {
		err = fs.Rename(temporary, w.dir.checkpoint(info.Segment))
	}
	if err != nil {
		if _, statErr := fs.Stat(temporary); statErr == nil {
			err = errors.Join(err, fs.Remove(temporary))
		}
		if passing(err) {
			err = fmt.Errorf("%w: %w", ErrFull, err)
		}
		return err
	}
	return w.dir.sync()
}

func (w *WAL) fillCheckpoint(path string, info *CheckpointInfo, write func(emit func(record []byte) error) error) error {
	out, err := create(w.dir.fs, path, fileHeader{kind: checkpointFile, number: info.Segment}, nil)
	if err != nil {
		return err
	}
	out.file = vfs.NewSyncingFile(out.file, vfs.SyncingFileOptions{BytesPerSync: checkpointSync})
	var rec []byte
	emit := func(kind Kind, payload []byte) error {
		if len(payload) > maxPayload {
			return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(payload), maxPayload)
		}
		rec = append(appendOpen(rec[:0], kind, payload), payload...)
		out.synced = out.at // The checkpoint counts only once all of it is on disk.
		return out.put(rec)
	}
	err = write(func(record []byte) error {
		info.Records++
		return emit(KindCheckpoint, record)
	})
	if err == nil {
		err = emit(kindEnd, binary.LittleEndian.AppendUint64(nil, uint64(info.Records)))
	}
	if err == nil {
		err = out.flush()
	}
	if err == nil {
		err = out.file.Sync()
	}
	info.Bytes = out.at
	if closeErr := out.file.Close(); err == nil {
		err = closeErr
	}
	return err
}

// forget removes the segments before seg from the list and returns their number.
func (w *WAL) forget(seg uint64) int {
	w.mu.Lock()
	before := len(w.mu.segments)
	w.mu.checkpoint = seg
	w.mu.segments = slices.DeleteFunc(w.mu.segments, func(s segment) bool { return s.number < seg })
	removed := before - len(w.mu.segments)
	w.mu.Unlock()
	w.gauge()
	return removed
}
