package usage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTooEarly(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		counted, window time.Duration
		want            string
	}{
		{counted: day - time.Second, window: DefaultWindow, want: "Queries have been counted for less than a day."},
		{counted: day, window: DefaultWindow},
		{counted: 59 * time.Minute, window: time.Hour, want: "Queries have been counted for less than the window of 1h."},
		{counted: time.Hour, window: time.Hour},
		{counted: -time.Hour, window: day, want: "Queries have been counted for less than a day."}, // The clock was set back.
	} {
		require.Equal(t, c.want, tooEarly(c.counted, c.window), "%s of %s", c.counted, c.window)
	}
}
