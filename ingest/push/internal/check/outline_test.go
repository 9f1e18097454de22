package check

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// writer writes texts like those of client libraries, with a few unusual ones.
type writer struct{ *rand.Rand }

func (w writer) pick(of ...string) string { return of[w.IntN(len(of))] }

// mostly returns the first text, and rarely one of the others.
func (w writer) mostly(of ...string) string {
	if w.IntN(40) > 0 {
		return of[0]
	}
	return w.pick(of...)
}

func (w writer) text() string {
	var b strings.Builder
	for range w.IntN(6) {
		name := w.pick("a", "b", "c", "d", "e", "f:g", "h_total") + w.pick("", "", "", "", "_sum", "_count", "_bucket")
		name = w.mostly(name, name+"é", "push_time_seconds", "", "1", `{"quoted"}`)
		kind := w.pick("gauge", "counter", "gauge", "untyped", "summary", "histogram", "")
		if w.IntN(3) > 0 {
			b.WriteString(w.mostly("# HELP ", "#HELP ", "# HELP  ", " # HELP ") + name + " " + w.mostly("Some text.", "", "Another.", " ", `a\nb`, `a\b`, "\xff", "Blank ") + "\n")
		}
		if kind != "" {
			b.WriteString("# TYPE " + name + " " + w.mostly(kind, "GAUGE", "nonsense", kind+" ", "") + "\n")
		}
		if w.IntN(40) == 0 {
			b.WriteString(w.pick("\n", "# EOF\n", "#\n", " \n", "# TYPE a gauge\n", "# HELP a Text.\n", "a 1\n"))
		}
		for i := range w.IntN(4) {
			w.series(&b, name, kind, i)
		}
	}
	return b.String()
}

func (w writer) series(b *strings.Builder, name, kind string, i int) {
	var ls []string
	switch kind {
	case "summary":
		if i == 0 {
			ls = append(ls, w.mostly(`quantile="0.5"`, `quantile="x"`, `le="1"`))
		} else {
			name += w.mostly([]string{"_sum", "_count"}[i%2], "_bucket", "")
		}
	case "histogram":
		name += []string{"_bucket", "_sum", "_count"}[i%3]
		if i == 0 {
			ls = append(ls, w.pick(`le="1"`, `le="+Inf"`))
		}
	default:
		ls = append(ls, fmt.Sprintf(`x="%d"`, w.IntN(50)))
	}
	for _, n := range []string{"host", "job", "instance", "empty"} {
		if w.IntN(4) == 0 {
			ls = append(ls, w.mostly(n, "__name__", "x", "1", "", "é", "__n")+`="`+w.pick(w.mostly("v", "\xff", `\`, `\t`, `\"`, "}", "é"), "", `c:\\d`, "a b", "{", "#")+`"`)
		}
	}
	b.WriteString(name)
	if len(ls) > 0 {
		b.WriteString("{" + strings.Join(ls, w.mostly(",", ",,", ", ")) + w.mostly("", ",", ",,", " ") + "}")
	}
	b.WriteString(w.mostly(" ", "", "  ", "\t") + w.mostly(fmt.Sprint(w.IntN(9)), "NaN", "+Inf", "1e3", "0x10", "1_0", "x", "", "1 ", "1 5", "1\r") + w.mostly("\n", "", "\n\n"))
}

func newBody(data string, key grouping.Group) *Body {
	return &Body{Data: []byte(data), Group: key, Names: model.LegacyValidation, Limits: Limits{MaxSeries: 1000, Take: func(int64) error { return nil }}}
}

// isRead reports whether the reader of a group takes a body.
func isRead(h *ingest.Hasher, b *Body) bool {
	reader := exposition.NewReader(h, &exposition.Rules{Names: b.Names, Labels: func(_ labels.Labels, own *labels.Builder) bool {
		for name, value := range b.Group.Labels {
			own.Set(name, value)
		}
		name := own.Get(model.MetricNameLabel)
		return name != PushTime && name != FailureTime
	}})
	samples, err := reader.Read(b.Data, b.ContentType())
	return err == nil && len(samples.Times) == 0 && samples.Duplicates == 0 && b.Complete()
}

// An outline gives the same result as the check of a Pushgateway.
func TestOutlinesFindWhatAPushgatewayDoes(t *testing.T) {
	testenv.NoRace(t)
	w := writer{rand.New(rand.NewPCG(1, 2))}
	h := ingest.NewHasher()
	outlined, lacking := 0, 0
	for range 6000 {
		text := w.text()
		key, err := grouping.Parse("/metrics/job/a"+w.pick("", "/host/1", "/le/1", "/instance/x"), false)
		require.NoError(t, err)
		others := map[string]dto.MetricType{}
		for range w.IntN(3) * w.IntN(2) {
			name := w.pick("a", "b", "c") + w.pick("", "_sum", "_count", "_bucket")
			others[name] = dto.MetricType(w.IntN(5))
		}
		body := newBody(text, key)
		if !isRead(h, body) {
			continue
		}
		kept := func(name string) (dto.MetricType, bool) {
			typ, ok := others[name]
			return typ, ok
		}
		found := body.checkOutline(kept)
		if found == nil {
			continue
		}
		outlined++
		want, err := body.checkAll(kept)
		require.NoError(t, err, "%s\n%v", text, others)
		require.Equal(t, want.Kinds, found.Kinds, text)
		require.Nil(t, found.Body)
		require.Equal(t, addedTexts(want), addedTexts(found), text)
		if len(want.Added) > 0 {
			lacking++
		}
	}
	require.Greater(t, outlined, 2000)
	require.Greater(t, lacking, 100, "summaries and histograms without all parts")
}

func addedTexts(f *Findings) []string {
	var all []string
	for _, a := range f.Added {
		like := ""
		if !labels.Equal(a.Like, labels.EmptyLabels()) {
			like = a.Like.String()
		}
		all = append(all, a.Labels.String()+" "+like)
	}
	slices.Sort(all)
	return all
}
