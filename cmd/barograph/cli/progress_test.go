package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressLine(t *testing.T) {
	start := time.Unix(0, 0)
	p := &Progress{Total: 4_000_000, start: start, format: SizeText}
	p.Done.Store(1_000_000)
	require.Equal(t, "[==========>                             ]  25%  1.0 MB  500.0 kB/s", p.line(start.Add(2*time.Second)))
	p.Done.Store(4_000_000)
	require.Equal(t, "[========================================] 100%  4.0 MB  1.0 MB/s", p.line(start.Add(4*time.Second)))
	p.Total = -1
	require.Equal(t, "4.0 MB  1.0 MB/s", p.line(start.Add(4*time.Second)))
}
