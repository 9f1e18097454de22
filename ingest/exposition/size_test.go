//go:build !race

package exposition

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest"
)

// Texts that need many times their length are rejected before they do, by both kinds of parsers, and the Reader still
// knows its previous series.
func TestSizeLimit(t *testing.T) {
	const limit = 2 << 20
	const text, proto = "text/plain", "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"
	lines := func(format string) (b []byte) {
		for i := 0; len(b) < limit/4; i++ {
			b = fmt.Appendf(b, format, i)
		}
		return b
	}
	field := func(num protowire.Number, b []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), b)
	}
	buckets := field(4, field(7, bytes.Repeat(field(3, nil), limit/4)))
	family := append(append(field(1, []byte("h")), 3<<3, protoHistogram), buckets...)

	errLimit := errors.New("too much")
	for name, c := range map[string]struct {
		body        []byte
		contentType string
		targetLabel int
	}{
		"series":        {lines("m%d 1\n"), text, 1},
		"timestamps":    {lines("m 1 %d\n"), text, 1},
		"metadata":      {lines("# HELP m%d x\n"), text, 1},
		"target labels": {lines("m%d 1\n")[:50_000], text, 8000},
		"labels":        {[]byte("m{" + strings.Repeat(`a="",`, limit/10) + "} 1\n"), text, 1},
		"buckets":       {protowire.AppendBytes(nil, family), proto, 1},
	} {
		for _, way := range []struct{ plain, shareLabels bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			value := strings.Repeat("x", c.targetLabel)
			r := NewReader(ingest.NewHasher(), &Rules{ShareLabels: way.shareLabels, Labels: func(_ labels.Labels, b *labels.Builder) bool {
				b.Set(model.InstanceLabel, value)
				return true
			}})
			r.plain = way.plain
			r.SetLimit(func(n int) error {
				if n > limit {
					return errLimit
				}
				return nil
			})
			_, err := r.Read([]byte("a 1\n"), text)
			require.NoError(t, err)

			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err = r.Read(c.body, c.contentType)
			runtime.ReadMemStats(&after)
			require.ErrorIs(t, err, errLimit, name)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(4*limit), name)
			require.Nil(t, r.known.series, name)

			s, err := r.Read([]byte("b 1\n"), text)
			require.NoError(t, err)
			require.Len(t, s.Gone, 1, name)
			require.Less(t, r.Bytes(), 10_000)
		}
	}
}

func TestPaddedTextIsNotKept(t *testing.T) {
	r := NewReader(ingest.NewHasher(), &Rules{})
	r.SetLimit(func(int) error { return nil })
	body := []byte(strings.Repeat("# "+strings.Repeat("x", 1000)+"\n", 2000) + "a 1\n")
	for i := range 3 {
		s, err := r.Read(body, "text/plain")
		require.NoError(t, err)
		require.Equal(t, []float64{1}, s.Values)
		require.Equal(t, i > 0, s.Same)
		require.Less(t, r.Bytes(), 1000)
		require.Zero(t, cap(r.text.comments)+cap(r.spare.comments))
	}
}
