package intake

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedBuffersAndDecompressors(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		limits, err := limit.New(limit.Options{}, nil)
		require.NoError(t, err)
		in := New(limits, nil)

		return func(r *rand.Rand) any {
			encoding := []Encoding{Identity, Gzip, Zstd, Snappy}[r.IntN(4)]
			text := bytes.Repeat(ingesttest.Exposition(t, r, expfmt.TypeTextPlain), 1<<r.IntN(7))
			sent := reuse.Damage(r, ingesttest.Compress(t, string(encoding), text))
			request := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(sent))
			if r.IntN(3) == 0 {
				request.ContentLength = -1
			}

			q := in.Begin("test", httptest.NewRecorder(), request)
			defer q.End()
			if r.IntN(2) == 0 {
				body, err := q.Body(encoding)
				return []any{string(body), err}
			}

			stream, err := q.Stream(encoding)
			if err != nil {
				return err
			}

			// Some handlers stop before the end of the stream.
			body, err := io.ReadAll(io.LimitReader(stream, r.Int64N(3*int64(len(text)))))
			return []any{string(body), err}
		}
	})
}
