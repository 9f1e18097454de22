package retention

import (
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// A size limit with a wrong unit needs no confirmation on a young node, and begins to delete only days later. So the first deletion
// by each limit is reported. The later ones are what a limit is for.

const (
	reachedFile    = storage.MarkerPrefix + "size-reached"
	reachedVersion = 1
	// reachedReportTime is how long that first deletion is reported.
	reachedReportTime = 24 * time.Hour
)

// limitReached says when a size limit first deleted samples within the retention time. It is zero if none has.
type limitReached struct {
	Size config.RetentionSize `json:"size"`
	At   int64                `json:"at"` // in Unix ms

	unsaved bool
}

// isNews reports whether a limit is the one that was reached, and whether that was recently.
func (l limitReached) isNews(size config.RetentionSize, now time.Time) bool {
	return l.At != 0 && l.Size == size && now.Sub(time.UnixMilli(l.At)).Abs() < reachedReportTime
}

// loadLimitReached returns zero if the file is missing or corrupt. The next deletion is then reported as the first.
func (d directory) loadLimitReached() (l limitReached) {
	text, err := durable.Read(d.fs, d.path(reachedFile), maxRecordBytes)
	if err != nil || durable.DecodeChecked(text, reachedVersion, &l) != nil {
		return limitReached{}
	}
	return l
}

// noteLimitReachedLocked records it if the limit in force has deleted samples for the first time.
func (k *Keeper) noteLimitReachedLocked() error {
	s, size, reached := &k.mu.situation, k.mu.record.Size, &k.mu.reached
	if bytes := size.On(s.diskBytes); bytes != 0 && bytes == s.data.LimitReached && size != reached.Size {
		*reached = limitReached{Size: size, At: s.now.UnixMilli(), unsaved: true}
	}
	if !reached.unsaved {
		return nil
	}

	err := durable.Replace(k.opts.FS, k.dir.path(reachedFile), durable.EncodeChecked(reachedVersion, reached))
	reached.unsaved = err != nil
	return err
}
