package main

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSenderWithFewPartsStops(t *testing.T) {
	const rounds = 3
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	d := sender{parts: 1, samples: 1, beside: 8, send: func(_ context.Context, _ *server, _, round int) error {
		if round == rounds {
			stop()
		}
		return nil
	}}

	var sent atomic.Int64
	require.NoError(t, d.rounds(ctx, nil, 0, math.MaxInt, time.Now(), 0, &sent))
	require.EqualValues(t, rounds, sent.Load())
}
