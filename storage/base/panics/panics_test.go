package panics_test

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/panics"
)

func TestOnlyTheFirstPanicOfARequestIsLogged(t *testing.T) {
	var log strings.Builder
	ctx := panics.LogTo(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), "query", "up")
	require.Equal(t, io.EOF, panics.Do(ctx, func() error { return io.EOF }))
	require.Empty(t, log.String())

	for _, cause := range []string{"first", "second"} {
		require.Equal(t, panics.Err, panics.Do(ctx, func() error { panic(cause) }))
	}
	require.Contains(t, log.String(), "query=up panic=first")
	require.Contains(t, log.String(), "panics_test.go", "the stack")
	require.NotContains(t, log.String(), "second")
}
