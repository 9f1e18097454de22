package compare

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const matrixResponse = `{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"a":"b"},"values":[[1.001,"2"]],` +
	`"histograms":[[2,{"count":"3","sum":"4","buckets":[[0,"0.5","1","3"]]}]]}]},"infos":["note"]}`

func decodeResult(text string) (all []resultSeries, e envelope, err error) {
	e, err = decodeResponse(strings.NewReader(text), func(d *decoder) (err error) {
		all, err = d.result()
		return err
	})
	return all, e, err
}

func TestDecodeResult(t *testing.T) {
	all, e, err := decodeResult(matrixResponse)
	require.NoError(t, err)
	require.Equal(t, []string{"note"}, e.infos)
	require.Len(t, all, 1)
	require.Equal(t, `{a="b"}`, all[0].labels.String())
	require.Equal(t, []sample{{t: 1001, v: 2}, {t: 2000, v: 4, histogram: []float64{3, 0.5, 1, 3}}}, all[0].samples)
}

func TestDecodeRejectsIncompleteResponses(t *testing.T) {
	for length := range len(matrixResponse) {
		_, _, err := decodeResult(matrixResponse[:length])
		require.Error(t, err, "cut after %d bytes", length)
	}
	for _, text := range []string{`{}`, `null`, `{"status":"success"}`, `{"status":"error","data":{}}`, `<html>`} {
		_, _, err := decodeResult(text)
		require.Error(t, err, text)
	}
}

func TestDecodeLimits(t *testing.T) {
	const one = `{"metric":{},"value":[1,"1"]}`
	for name, elements := range map[string]string{
		"many series":    strings.Repeat(one+",", maxResultBytes/seriesBytes) + one,
		"a large series": `{"metric":{"a":"` + strings.Repeat("x", 2*maxElementBytes) + `"}}`,
	} {
		_, _, err := decodeResult(`{"status":"success","data":{"result":[` + elements + `]}}`)
		require.ErrorIs(t, err, errTooLarge, name)
	}
}

func FuzzDecodeResponse(f *testing.F) {
	f.Add(matrixResponse)
	f.Add(`{"status":"success","isPartial":true,"data":["a","b"]}`)
	f.Add(`{"status":"success","data":{"result":[{"histogram":[1,{"buckets":[null]}]},{"histograms":[null]}]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = decodeResponse(strings.NewReader(text), func(d *decoder) error { return d.texts(func(string) error { return nil }) })
		all, _, _ := decodeResult(text)
		for _, s := range all {
			require.NotEmpty(t, s.valueText())
			require.True(t, s.samples[0].sameValue(s.samples[0]))
		}
	})
}
