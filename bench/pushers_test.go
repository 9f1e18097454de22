package main

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

// parsed returns the values of an exposition by the labels of their series.
func parsed(t *testing.T, text []byte) map[string]float64 {
	t.Helper()
	p, err := textparse.New(text, "text/plain", labels.NewSymbolTable(), textparse.ParserOptions{})
	require.NoError(t, err)
	values := map[string]float64{}
	for {
		switch entry, err := p.Next(); {
		case errors.Is(err, io.EOF):
			return values
		case err != nil:
			t.Fatal(err)
		case entry == textparse.EntrySeries:
			var ls labels.Labels
			p.Labels(&ls)
			_, _, v := p.Series()
			require.NotContains(t, values, ls.String())
			values[ls.String()] = v
		}
	}
}

// A push and a remote write request of one pusher have the same samples.
func TestPushesAreWhatIsWritten(t *testing.T) {
	all := pushedSeries(10)
	pushes := parsed(t, appendText(nil, all, 3, 7))
	raw, err := snappy.Decode(nil, compress(appendWrite(nil, all, 3, 7, 1e12)))
	require.NoError(t, err)
	var req prompb.WriteRequest
	require.NoError(t, req.Unmarshal(raw))
	written := map[string]float64{}
	for _, ts := range req.Timeseries {
		b := labels.NewScratchBuilder(len(ts.Labels))
		for i, l := range ts.Labels {
			if i > 0 {
				require.Less(t, ts.Labels[i-1].Name, l.Name)
			}
			if l.Name == "job" {
				require.Equal(t, jobName(3), l.Value)
			} else {
				b.Add(l.Name, l.Value)
			}
		}
		require.Len(t, ts.Samples, 1)
		require.EqualValues(t, 1e12, ts.Samples[0].Timestamp)
		written[b.Labels().String()] = ts.Samples[0].Value
	}
	require.Equal(t, written, pushes)
	require.Len(t, pushes, 10)
	require.NotEqual(t, fmt.Sprint(pushes), fmt.Sprint(parsed(t, appendText(nil, all, 3, 8))))
}
