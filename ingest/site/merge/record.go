package merge

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxRecords is how many corrections State remembers. Those within sameMerge of each other count as one.
	maxRecords = 64
	sameMerge  = 10 * time.Minute
)

// Corrections returns the times in which this site has corrected samples, so that backups do not take that for a loss.
func (s *State) Corrections() []feed.Correction {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.Corrections
}

func withCorrection(all []feed.Correction, c feed.Correction) []feed.Correction {
	if n := len(all); n > 0 && c.At-all[n-1].At < sameMerge.Milliseconds() {
		last := all[n-1]
		c.Mint, c.Maxt, c.At = min(c.Mint, last.Mint), max(c.Maxt, last.Maxt), max(c.At, last.At)
		all = all[:n-1]
	}
	all = append(slices.Clone(all), c)
	return all[max(0, len(all)-maxRecords):]
}

// correct applies corrections. It records them before, in case of a crash, and after, for a backup that has read meanwhile.
func (m *Merger) correct(ctx context.Context, span series.Span, encoded []byte) error {
	if err := m.record(ctx, span); err != nil {
		return err
	}
	if err := m.opts.Correct(ctx, span, encoded); err != nil {
		return err
	}
	return m.record(ctx, span)
}

func (m *Merger) record(ctx context.Context, span series.Span) error {
	encoded, err := json.Marshal(command{Version: stateVersion, At: m.opts.State.Clock.Now().UnixMilli(), Corrected: &span})
	if err == nil {
		_, err = m.opts.Propose(ctx, StateName, encoded)
	}
	return err
}
