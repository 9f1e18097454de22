package eval

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each range consists of whole parts, and parts lie in some range.
func TestStepRanges(t *testing.T) {
	for step := int64(1); step < 12; step++ {
		for window := int64(1); window < 40; window++ {
			var ends []int64
			for i := range int64(7) {
				ends = append(ends, i*step-20)
			}
			parts, in := stretches(ends, window), map[int64]int{}
			for i, p := range parts {
				require.Less(t, p.Begin, p.End)
				if i > 0 {
					require.LessOrEqual(t, parts[i-1].End, p.Begin)
				}
				for at := p.Begin + 1; at <= p.End; at++ {
					in[at] = i
				}
			}
			seen := map[int64]bool{}
			for _, end := range ends {
				for at := end - window + 1; at <= end; at++ {
					require.Contains(t, in, at)
					seen[at] = true
				}
				if i, ok := in[end+1]; ok {
					require.NotEqual(t, in[end], i, "a range ends within a part")
				}
				if i, ok := in[end-window]; ok {
					require.NotEqual(t, in[end-window+1], i, "a range begins within a part")
				}
			}
			require.Len(t, in, len(seen))
		}
	}
	require.Empty(t, stretches(nil, 5))
}
