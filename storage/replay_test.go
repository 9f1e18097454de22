package storage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The checkpoint is read at 100 MB a second, and the log at 20.
func TestReplayMeter(t *testing.T) {
	const mb = 1_000_000
	now := time.Unix(0, 0)
	m := newReplayMeter(200*mb, 800*mb, now)
	read := func(records, size int, inCheckpoint bool) (reports []ReplayProgress) {
		for range records {
			now = now.Add(100 * time.Millisecond)
			if p, due := m.add(size*mb, inCheckpoint, now); due {
				reports = append(reports, p)
			}
		}
		return reports
	}

	// Until the log is reached, it is assumed to take 26 s.
	require.Equal(t, []ReplayProgress{{10, 27 * time.Second}, {20, 26 * time.Second}}, read(20, 10, true))
	reports := read(400, 2, false)
	require.Equal(t, ReplayProgress{60, 20 * time.Second}, reports[19])
	require.Equal(t, ReplayProgress{98, time.Second}, reports[len(reports)-1])
}
