package backup

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// A deletion is recorded only after it has been carried out. A task that runs in between takes the deleted samples for lost ones, so
// it is repeated. Neither a stuck deletion nor an endless series of them may stop the backup.
const (
	deletionWait = 5 * time.Minute
	maxRepeats   = 3 // between the starts of two rounds
)

// findsNewLoss reports whether the cluster lacks samples of a segment that is not retained yet.
func findsNewLoss(t task, r result) bool {
	return slices.ContainsFunc(t.Expect, func(e expectation) bool { return !e.Retained && !r.Short[e.Key].Empty() })
}

// mustRepeat reports whether a deletion after the one with this number may explain a new loss. It waits for those that are under way.
func (s *session) mustRepeat(ctx context.Context, deleted uint64) bool {
	if s.repeats >= maxRepeats {
		return false
	}

	// The node that has received the request needs a moment to notice that the others are done, and to record the deletion.
	wasDeleting := true
	for end := time.Now().Add(deletionWait); wasDeleting && time.Now().Before(end); {
		wasDeleting = s.opts.Deleting()
		if !backoff.Sleep(ctx, feed.SettleTime) {
			return false
		}
	}

	if _, last := s.deletions(); last == deleted {
		return false
	}
	s.repeats++
	return true
}
