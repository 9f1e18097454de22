package api

import (
	"bytes"
	"io"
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
