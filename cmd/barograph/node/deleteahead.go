package node

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// deletionTolerance is how far ahead of the clock a sample may be and still count as written after a deletion. Without it, a sender
// whose clock is slightly ahead would fail every deletion of its series.
const deletionTolerance = 5 * time.Second

// deletesOnlyThePast reports whether another node or a backup repeats this node's deletions. They do so only up to the time of the
// request, so that they spare later writes however late they learn of it.
func (s *stack) deletesOnlyThePast() bool {
	hasBackups := s.file.Load().Backup() != nil || s.states.backup.Cursor().Number > 0
	hasStandbys := s.source != nil && len(s.source.Standbys()) > 0 || s.hadStandbyWithin(feed.KeepDeletions)
	return s.member != nil || s.follows || hasBackups || hasStandbys
}

// hadStandbyFile was last written, to the day, when a standby last read from a standalone node. A standby that is away, or has not
// polled since a restart, will still repeat the node's deletions.
const hadStandbyFile = "had-standby"

func (s *stack) hadStandbyPath() string {
	return s.cfg.disk.PathJoin(s.cfg.Storage.Path, hadStandbyFile)
}

func (s *stack) hadStandbyWithin(d time.Duration) bool {
	info, err := s.cfg.disk.Stat(s.hadStandbyPath())
	return err == nil && time.Since(info.ModTime()) < d
}

// recordStandby keeps hadStandbyFile up to date.
func (s *stack) recordStandby() {
	s.recordingStandby.Lock()
	defer s.recordingStandby.Unlock()
	if s.member != nil || s.hadStandbyWithin(24*time.Hour) {
		return
	}
	if err := durable.Replace(s.cfg.disk, s.hadStandbyPath(), nil); err != nil { // A full disk must not stop the standby.
		s.logger.Debug("Could not record that this node has a standby; its next request tries again", "err", err)
	}
}

// checkAhead returns an error if a deletion that begins now will leave samples of its time range, or if that can't be told.
func (s *stack) checkAhead(ctx context.Context, now time.Time, span series.Span, ms []*labels.Matcher) *api.AheadError {
	span.Mint = max(span.Mint, now.Add(deletionTolerance).UnixMilli()+1)
	if span.Mint > span.Maxt || !s.deletesOnlyThePast() {
		return nil
	}

	newest, found, err := s.newestSample(ctx, span, ms)
	switch {
	case err != nil:
		return &api.AheadError{Err: err}
	case found:
		return &api.AheadError{Newest: time.UnixMilli(newest)}
	}
	return nil
}

// newestSample returns the last timestamp that the matching series have in a time range, on any node.
func (s *stack) newestSample(ctx context.Context, span series.Span, ms []*labels.Matcher) (newest int64, found bool, err error) {
	set, err := s.engine.Whole().Select(coverage.Begin(ctx, coverage.Query), series.Selector{Mint: span.Mint, Maxt: span.Maxt, Matchers: ms, Latest: true})
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()

	newest = span.Mint
	for set.Next() {
		chunks, err := chunk.Clip(set.At().Chunks, span.Mint, span.Maxt)
		if err != nil {
			return 0, false, err
		}
		for _, c := range chunks {
			newest, found = max(newest, c.MaxT), true
		}
	}
	return newest, found, set.Err()
}
