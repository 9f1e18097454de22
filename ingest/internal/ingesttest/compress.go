package ingesttest

import (
	"bytes"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
)

var zstdEncoder = zstdpool.Encoder(zstd.WithEncoderConcurrency(1))

// Compress returns a body in a Content-Encoding. Encodings other than gzip, zstd and snappy leave it as it is.
func Compress(t testing.TB, encoding string, body []byte) []byte {
	switch encoding {
	case "gzip":
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err := w.Write(body)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		return compressed.Bytes()
	case "zstd":
		return zstdEncoder().EncodeAll(body, nil)
	case "snappy":
		return snappy.Encode(nil, body)
	}
	return body
}
