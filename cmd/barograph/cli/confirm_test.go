package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfirmation(t *testing.T) {
	for answer, want := range map[string]error{"y\n": nil, " Yes\r\n": nil, "\n": errDeclined, "": errDeclined, "no\n": errDeclined} {
		require.Equal(t, want, readConsent(strings.NewReader(answer)), answer)
	}

	var log strings.Builder
	require.NoError(t, new(Confirmation).Ask(Streams{Err: &log}, "a risk"), "a script is not asked")
	require.Equal(t, "warning: a risk\n", log.String())
}
