package api

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net/http/httptest"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"
)

func TestScrapersRejectTheEndOfAFailedFederation(t *testing.T) {
	family := &dto.MetricFamily{Name: new("up"), Type: dto.MetricType_UNTYPED.Enum(), Metric: []*dto.Metric{{Untyped: &dto.Untyped{Value: new(1.0)}}}}
	for _, kind := range []expfmt.FormatType{expfmt.TypeTextPlain, expfmt.TypeProtoDelim} {
		var body bytes.Buffer
		format := expfmt.NewFormat(kind)
		require.NoError(t, expfmt.NewEncoder(&body, format).Encode(family))
		body.WriteString(unparsable)

		parser, err := textparse.New(body.Bytes(), string(format), labels.NewSymbolTable(), textparse.ParserOptions{})
		require.NoError(t, err)
		for err == nil {
			_, err = parser.Next()
		}
		require.NotErrorIs(t, err, io.EOF, format)
	}
}

func TestFailedRemoteReadEndsWithinAPayload(t *testing.T) {
	w := httptest.NewRecorder()
	(&frameWriter{w: w}).breakOff()

	size, err := binary.ReadUvarint(w.Body)
	require.NoError(t, err)
	require.Len(t, w.Body.Next(crc32.Size), crc32.Size)
	_, err = io.ReadFull(w.Body, make([]byte, size))
	require.ErrorIs(t, err, io.ErrUnexpectedEOF, "Prometheus takes io.EOF for the end of the response")
}
