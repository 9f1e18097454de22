package exposition

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedProtobufScanner(t *testing.T) {
	hasher := ingest.NewHasher()
	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			scanner := Scanner{Hasher: hasher, Parser: textparse.ParserOptions{IgnoreNativeHistograms: r.IntN(2) == 0}, MaxValues: 20 + r.IntN(100)}
			pattern, values, ok := scanner.ScanProtobuf(reuse.Damage(r, ingesttest.Exposition(t, r, expfmt.TypeProtoDelim)), nil)
			return []any{pattern, values, ok}
		}
	})
}

// A Reader remembers the series of its source on purpose, but their samples must not depend on that. Scrapes and pushes also reuse
// their Batch.
func TestReusedReaderAndBatch(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		rules := &Rules{Parser: textparse.ParserOptions{KeepClassicOnClassicAndNativeHistograms: true}}
		reader, batch, batches := NewReader(ingest.NewHasher(), rules), &Batch{}, &ingesttest.Recorder{}

		return func(r *rand.Rand) any {
			defer batch.Reset()
			format := []expfmt.FormatType{expfmt.TypeTextPlain, expfmt.TypeOpenMetrics, expfmt.TypeProtoDelim}[r.IntN(3)]
			samples, err := reader.Read(reuse.Damage(r, ingesttest.Exposition(t, r, format)), string(expfmt.NewFormat(format)))
			if err != nil {
				return err
			}

			// The Reader leaves out the exemplars and metadata that it has returned before.
			current := Samples{Series: samples.Series, Values: samples.Values, Times: samples.Times, Starts: samples.Starts, Histograms: samples.Histograms}
			batch.AddAll(&current, 1000)
			if len(samples.Series) > 0 && r.IntN(2) == 0 {
				batch.AddEnd(samples.Series[0], 2000)
			}

			_, err = batch.Append(t.Context(), batches)
			return []any{batches.Take(), err}
		}
	})
}
