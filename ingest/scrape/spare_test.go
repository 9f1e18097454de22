package scrape

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Large responses share one buffer that just fits the largest, for as long as that one is scraped.
func TestSpare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const large, smaller, limit = 5 << 20, 2 << 20, 64 << 20
		shared := &budget{limit: limit}
		open := func(expected, length int) (*buffer, []byte) {
			t.Helper()
			response := strings.Repeat(string(rune('a'+length>>20)), length)
			b := &buffer{budget: shared}
			body, err := b.readFrom(t.Context(), strings.NewReader(response), expected, limit)
			require.NoError(t, err)
			require.True(t, response == string(body))
			return b, body
		}
		read := func(expected, length int) []byte {
			t.Helper()
			b, body := open(expected, length)
			b.expectAgain()
			b.free()
			return body
		}

		read(0, large)
		second := read(large, large)
		require.Less(t, cap(second), large+large/10)
		require.Same(t, &second[0], &read(large, large+1000)[0])
		require.Same(t, &second[0], &read(smaller, smaller)[0])

		// Only one response at a time has it.
		holder, held := open(large, large)
		require.Same(t, &second[0], &held[0])
		for range 2 {
			require.NotSame(t, &held[0], &read(smaller, smaller)[0])
		}
		holder.free()

		// A response may outgrow it, but not its own limit.
		read(large, 2*large)
		require.Less(t, cap(read(2*large, 2*large)), 2*(large+large/10))
		limited := &buffer{budget: shared}
		_, err := limited.readFrom(t.Context(), strings.NewReader(strings.Repeat("x", large)), smaller, large)
		require.ErrorIs(t, err, errFull)
		limited.free()

		// Smaller responses do not keep it.
		for range 4 {
			time.Sleep(spareTimeout/2 + time.Second)
			read(smaller, smaller)
		}
		require.Less(t, cap(read(smaller, smaller)), smaller+smaller/10)
		require.Zero(t, shared.mu.used)
	})
}
