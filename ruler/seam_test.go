package ruler_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSeamOfSplitBrainIsRecordedAfterMerge(t *testing.T) {
	const (
		recorded = `{__name__="y", instance="a"}`
		interval = 10_000
	)
	for name, tc := range map[string]struct {
		// Both durations count from the end of the former primary's rules.
		resigned, promoted time.Duration
		closed             bool
	}{
		"the primary yields":           {promoted: 15 * time.Second, closed: true},
		"the primary was down":         {resigned: 3 * time.Minute, promoted: 3 * time.Minute},
		"the standby takes over later": {promoted: 3 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSites(t)
				time.Sleep(5 * time.Minute)
				resigned := time.Now().Add(tc.resigned)
				lastPoll := time.Now().Add(-3 * time.Minute)
				s.failOver(lastPoll, tc.promoted)
				time.Sleep(3 * time.Minute)

				before := s.primary.timestamps(recorded)
				last := before[len(before)-1]
				var gapless []int64
				for at := before[0]; at <= last; at += interval {
					gapless = append(gapless, at)
				}
				require.Less(t, len(before), len(gapless), "the seam must wait for the merge")

				s.mergedUntil.Store(resigned.UnixMilli())
				time.Sleep(time.Minute)

				want := before
				if tc.closed {
					want = gapless
				}
				after := slices.DeleteFunc(s.primary.timestamps(recorded), func(at int64) bool { return at > last })
				require.Equal(t, want, after)
			})
		})
	}
}
