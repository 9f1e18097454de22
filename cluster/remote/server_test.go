package remote

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestKeepAlive(t *testing.T) {
	for sendErr, want := range map[error]int{nil: 3, io.ErrClosedPipe: 1} {
		bubble.Test(t, func(t *testing.T) {
			sent := 0
			stop := KeepAlive(time.Second, func() error { sent++; return sendErr })
			time.Sleep(3500 * time.Millisecond)
			stop()
			time.Sleep(time.Minute)
			require.Equal(t, want, sent)
		})
	}
}
