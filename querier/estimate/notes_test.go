package estimate

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Notes cross nodes and regions as text, so all releases must begin them alike. What follows these beginnings may be reworded.
func TestTextsOfNotesArePinned(t *testing.T) {
	const (
		ofInfo    = "PromQL info: old samples are downsampled to windows of 5m, "
		ofWarning = "PromQL warning: old samples are downsampled, "
	)
	width := (5 * time.Minute).Milliseconds()

	for name, tc := range map[string]struct {
		note      error
		beginning string
		width     int64
	}{
		"selector": {SelectorInfo(width), ofInfo, width},
		"range":    {RangeInfo(width), ofInfo, width},
		"function": {FunctionInfo(width, "deriv"), ofInfo, width},
		"samples":  {SamplesInfo(width), ofInfo, width},
		"warning":  {Warning("changes"), ofWarning, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.True(t, strings.HasPrefix(tc.note.Error(), tc.beginning), tc.note)

			ofAnotherRelease := tc.beginning + "and so on"
			require.True(t, IsNote(errors.New(ofAnotherRelease)))
			parsed, ok := ParseNote(ofAnotherRelease)
			require.True(t, ok)
			require.Equal(t, tc.width, parsed)
		})
	}
}
