package scrape

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedDecompressorsAndBuffers(t *testing.T) {
	s := &Scraper{opts: Options{Zstd: true}, memory: newMemory(1<<30, nil)}
	v := visit{loop: &loop{}, plan: &plan{target: &job.Target{Config: &job.Config{}}}}

	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			encoding := []string{"gzip", "zstd"}[r.IntN(2)]
			received := reuse.Damage(r, ingesttest.Compress(t, encoding, ingesttest.Exposition(t, r, expfmt.TypeTextPlain)))

			text := buffer{budget: &s.memory.parsed}
			defer text.free()
			body, err := s.unpack(t.Context(), v, encoding, received, &text)
			return []any{string(body), err}
		}
	})
}

func TestReusedBatch(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		stored := &ingesttest.Recorder{}
		opts := Options{Appender: stored}
		opts.EnsureDefaults()
		q := &queue{appender: stored, limit: opts.BacklogBytes, logger: slog.New(slog.DiscardHandler), metrics: newMetrics(nil, &opts)}

		return func(r *rand.Rand) any {
			var states []string
			for range 1 + r.IntN(3) {
				body := ingesttest.Exposition(t, r, expfmt.TypeProtoDelim)
				samples, err := exposition.NewReader(ingest.NewHasher(), &exposition.Rules{}).Read(body, string(expfmt.NewFormat(expfmt.TypeProtoDelim)))
				require.NoError(t, err)

				q.add(r.Uint64N(100), func(b *batch) {
					b.AddAll(samples, 1000)
					if len(samples.Series) > 0 && r.IntN(3) == 0 {
						b.AddEnd(samples.Series[0], 2000)
						b.ends = true
					}
					states = append(states, reuse.Text([]any{b.targets, b.ends, b.writing}))
				})
			}

			require.True(t, q.flush())
			return []any{states, stored.Take()}
		}
	})
}
