package group

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/common/expfmt"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedPush(t *testing.T) {
	hasher, view := ingest.NewHasher(), NewView(nil)
	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			p := NewPush()
			defer p.Release()
			received := reuse.Text(p)

			format := []expfmt.FormatType{expfmt.TypeTextPlain, expfmt.TypeProtoDelim}[r.IntN(2)]
			p.Body = check.Body{
				Data: reuse.Damage(r, ingesttest.Exposition(t, r, format)), Protobuf: format == expfmt.TypeProtoDelim,
				Limits: check.Limits{MaxSeries: 100, Take: func(int64) error { return nil }},
			}
			p.Replaces, p.Arrived = r.IntN(2) == 0, r.Int64()
			err := p.Scan(hasher, view)

			// This is what later steps leave in it.
			p.column = append(p.column, p.values...)
			p.Outcome, p.NeedsList = Stored, true
			if err != nil {
				p.refusal = &Refusal{Reason: err.Error()}
			}
			return []any{received, p.pattern, reuse.Text(p.column), p.Rejected, err}
		}
	})
}
