package wire

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// tape is a stream whose messages have all arrived already.
type tape struct{ messages [][]byte }

func (t *tape) Send(msg []byte) error {
	t.messages = append(t.messages, bytes.Clone(msg))
	return nil
}

func (t *tape) Recv([]byte) ([]byte, error) {
	if len(t.messages) == 0 {
		return nil, io.EOF
	}
	msg := t.messages[0]
	t.messages = t.messages[1:]
	return msg, nil
}

func (t *tape) Close() {}

func free(int64) error { return nil }

func requests() map[string]*request {
	shards := &series.ShardSet{Bits: 4}
	for _, s := range []series.Shard{0, 3, 15} {
		shards.Add(s)
	}
	ms := []Matcher{
		{labels.MatchEqual, "__name__", "up"},
		{labels.MatchNotEqual, "a", ""},
		{labels.MatchRegexp, "job", "a|b.*"},
		{labels.MatchNotRegexp, "ü", "[^x]+"},
	}
	sel := series.Selector{Mint: -5, Maxt: 1_700_000_000_000, Shards: shards, Limit: 300, SkipChunks: true}
	return map[string]*request{
		methodSelect:    {by: leaf.Planned{Epoch: 300, Gaps: true}, selector: sel, sets: [][]Matcher{ms}},
		methodNames:     {selector: series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64}, sets: [][]Matcher{nil}},
		methodValues:    {selector: series.Selector{Maxt: 5}, name: "job", sets: [][]Matcher{ms[:1]}},
		methodExemplars: {by: leaf.Planned{Epoch: 1}, selector: series.Selector{Mint: 3, Maxt: 9, Shards: shards}, sets: [][]Matcher{ms, nil, ms[2:]}},
		methodMetadata:  {},
		methodChanges:   {since: changes.Stamp{Life: 1<<63 + 5, Count: 300}},
		methodCardinality: {
			selector: series.Selector{Mint: 5, Maxt: 5, Shards: shards, Limit: 10}, sets: [][]Matcher{nil},
		},
		methodCount: {
			selector: series.Selector{Mint: 5, Maxt: 9, Shards: shards, Limit: 10}, sets: [][]Matcher{ms},
		},
		methodMerge: {
			by: leaf.Planned{Epoch: 9, Sources: []leaf.Source{
				{Node: [16]byte{1, 15: 2}, Shards: shards, Mint: -5, Maxt: 3},
				{Node: [16]byte{15: 3}, Shards: shards, Mint: 4, Maxt: math.MaxInt64, Gaps: true},
			}},
			selector: series.Selector{Maxt: 9, Shards: shards}, sets: [][]Matcher{ms[:1]},
			expr: []byte("expression"), grid: eval.Grid{Start: -5, Step: 15_000, Steps: 241}, lookback: 300_000,
		},
		methodPartial: {
			selector: series.Selector{Maxt: 9, Shards: shards}, sets: [][]Matcher{ms[:1], nil, ms[1:]},
			expr: []byte("expression"), grid: eval.Grid{Start: -5, Step: 15_000, Steps: 241}, lookback: 300_000, perStep: true,
		},
	}
}

// someSeries returns series with timestamps of their own and with shared ones, and one with chunks in two rows.
func someSeries(t testing.TB) []chunk.Series {
	ts, vs := []int64{10, 25, 31, 60}, []float64{1, 2, 3.5, 4}
	c, _ := chunk.EncodeFloats(nil, ts, vs)
	require.Equal(t, chunk.Decimal, c.Enc)
	packed, err := c.AppendTimes(nil)
	require.NoError(t, err)
	times, err := chunk.DecodeTimes(packed)
	require.NoError(t, err)
	row, err := chunk.AppendRow(nil, []chunk.Chunk{c}, []uint32{0})
	require.NoError(t, err)
	shared, err := chunk.DecodeRow(nil, row, func(uint32) (*chunk.Times, error) { return times, nil })
	require.NoError(t, err)
	var out []chunk.Series
	for i := range 20 {
		ls := series.FromStrings("__name__", "some_metric", "i", fmt.Sprint(i), "job", "a job")
		s := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
		switch i % 3 {
		case 0:
			s.Chunks = append(s.Chunks, c)
		case 1:
			s.Chunks = append(s.Chunks, shared[0])
		}
		if i == 7 {
			for range rowChunks + 10 {
				s.Chunks = append(s.Chunks, chunk.Chunk{Enc: chunk.XOR, Samples: 1, MinT: 60, MaxT: 60, Data: []byte{0}})
			}
		}
		out = append(out, s)
	}
	for i := range out {
		for j := range i {
			if series.Compare(out[i].Fingerprint, out[i].Labels, out[j].Fingerprint, out[j].Labels) < 0 {
				out[i], out[j] = out[j], out[i]
			}
		}
	}
	return out
}

func encodeSeries(t testing.TB, ss []chunk.Series) [][]byte {
	var out tape
	s := &sender{conn: &out}
	var e rowsEncoder
	flush := func() error { return e.send(s) }
	for _, one := range ss {
		require.NoError(t, e.add(one, flush))
	}
	require.NoError(t, flush())
	require.NoError(t, s.send(kindEnd, appendEnd(nil, len(ss), someReading)))
	return out.messages
}

func encodeList[T any](t testing.TB, items []T, c codec[T]) [][]byte {
	var out tape
	s := &sender{conn: &out}
	require.NoError(t, sendList(s, items, c))
	require.NoError(t, s.send(kindEnd, appendEnd(nil, len(items), someReading)))
	return out.messages
}

var (
	someStrings   = []string{"", "a", "ab", "abc", "b"}
	someExemplars = []frame.ExemplarSeries{
		{Labels: series.FromStrings("a", "b"), Exemplars: []frame.Exemplar{{T: -3, V: math.Inf(1), Labels: series.FromStrings("t", "1")}, {T: 5}}},
		{Labels: series.FromStrings("c", "d")},
	}
	someChanges  = []changesResponse{{now: changes.Stamp{Life: 7, Count: 1 << 40}, spans: []series.Span{{Mint: -5, Maxt: 9}, {Mint: 1000, Maxt: math.MaxInt64}}}}
	someMetadata = []frame.Metadata{{Metric: "m", Type: "counter", Help: "helps", Unit: "s"}, {}}
)

var someReading = leaf.Reading{
	Series: 3, Samples: 200, Bytes: 1000, Waited: 5 * time.Microsecond, Worked: 7 * time.Millisecond, Whole: true,
}

// TestEnd reads the statistics at the end of an answer, also if another version sends fewer or more of them.
func TestEnd(t *testing.T) {
	full := appendEnd(nil, 300, someReading)
	got, err := decodeEnd(full, 300)
	require.NoError(t, err)
	require.Equal(t, someReading, got)
	stamped := someReading
	stamped.Stamp = changes.Stamp{Life: 1<<63 + 5, Count: 128}
	longer := appendEnd(nil, 300, stamped)
	require.Equal(t, full, longer[:len(full)], "older nodes ignore what follows the figures that they know")
	for _, end := range [][]byte{longer, append(longer, 5, 0x80, 0x01)} {
		got, err = decodeEnd(end, 300)
		require.NoError(t, err)
		require.Equal(t, stamped, got)
	}
	for n := 2; n < len(full); n++ {
		if got, err = decodeEnd(full[:n], 300); err == nil { // The cut is after a number.
			require.Zero(t, got)
		}
	}
	_, err = decodeEnd(full, 301)
	require.ErrorContains(t, err, "300 were sent")
	_, err = decodeEnd(nil, 0)
	require.ErrorContains(t, err, "cut short")
	_, err = decodeEnd(append(full[:2:2], 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f), 300)
	require.ErrorContains(t, err, "is too large")
}

func TestNumberOfSources(t *testing.T) {
	r := requests()[methodMerge]
	source := r.by.Sources[:1]
	for n, valid := range map[int]bool{0: false, 1: true, leaf.MaxSources: true, leaf.MaxSources + 1: false} {
		r.by.Sources = slices.Repeat(source, n)
		_, err := decodeRequest(methodMerge, appendRequest(nil, methodMerge, r))
		require.Equal(t, valid, err == nil, "%d sources: %v", n, err)
	}
}

func FuzzEnd(f *testing.F) {
	f.Add(appendEnd(nil, 7, someReading))
	f.Add(appendEnd(nil, 7, leaf.Reading{})[:1])
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := decodeEnd(data, 7)
		if err != nil {
			return
		}
		again, err := decodeEnd(appendEnd(nil, 7, r), 7)
		require.NoError(t, err)
		again.Whole = r.Whole
		require.Equal(t, r, again)
	})
}

func someCounts() []*cardinality.Counts {
	values := cardinality.NewDistinct(cardinality.Values)
	values.Add("a")
	return []*cardinality.Counts{{
		Series: 2, Chunks: 3, MinTime: -5, MaxTime: 5, Pairs: values,
		Metrics: []cardinality.Ranked{{Name: "up", Value: 2}}, Labels: []cardinality.Ranked{{Name: "job=a", Value: 2}},
		Names: []cardinality.Name{{Name: "job", Bytes: 2, Values: values}},
	}}
}

// TestGolden fixes the format, except for compressed heads, since zstd may improve.
func TestGolden(t *testing.T) {
	files := map[string][]byte{}
	for method, r := range requests() {
		files[method+".request"] = appendRequest(nil, method, r)
		got, err := decodeRequest(method, files[method+".request"])
		require.NoError(t, err)
		require.Equal(t, r, got)
	}
	files["partial"] = bytes.Join(encodePartial(t, somePartial()), nil)
	files["fallback"] = appendFailure(nil, leaf.Failure{Kind: 2, Fallback: true, Text: "can't"})
	files["failure"] = appendFailure(nil, leaf.Failure{Kind: 3, Elsewhere: true, Text: "broken"})
	files["lacks"] = appendFailure(nil, leaf.Failure{
		Kind: 3, Elsewhere: true, Lacks: &leaf.Lack{Mint: -5, Maxt: math.MaxInt64, Forgot: true}, Text: "not all",
	})
	files["stale"] = appendFailure(nil, leaf.Failure{Kind: 3, Elsewhere: true, Stale: true, Epoch: 300, Text: "not here"})
	files["series"] = bytes.Join(encodeSeries(t, someSeries(t)[:3]), nil)
	files["strings"] = bytes.Join(encodeList(t, someStrings, &sortedStrings{}), nil)
	files["exemplars"] = bytes.Join(encodeList(t, someExemplars, exemplars{}), nil)
	files["counts"] = bytes.Join(encodeList(t, someCounts(), counts{}), nil)
	files["metadata"] = bytes.Join(encodeList(t, someMetadata, metadata{}), nil)
	files["changes"] = bytes.Join(encodeList(t, someChanges, tellings{}), nil)
	for name, got := range files {
		require.Equal(t, golden.Fixture(t, "testdata/v3/"+name+".bin", got), got, name)
	}
}

func read[T any](messages [][]byte, c codec[T]) ([]T, error) {
	r := NewRemote(func(context.Context, string) (ClientConn, error) {
		return &reply{tape: tape{messages}}, nil
	})
	return ask(context.Background(), r, methodMetadata, &request{}, free, c)
}

// reply is a tape that discards sent messages.
type reply struct{ tape }

func (*reply) Send([]byte) error { return nil }

func TestRoundTrip(t *testing.T) {
	ss, err := read(encodeList(t, someStrings, &sortedStrings{}), &sortedStrings{})
	require.NoError(t, err)
	require.Equal(t, someStrings, ss)
	es, err := read(encodeList(t, someExemplars, exemplars{}), exemplars{})
	require.NoError(t, err)
	require.Equal(t, someExemplars, es)
	cs, err := read(encodeList(t, someCounts(), counts{}), counts{})
	require.NoError(t, err)
	require.Equal(t, someCounts()[0].Append(nil), cs[0].Append(nil))
	ms, err := read(encodeList(t, someMetadata, metadata{}), metadata{})
	require.NoError(t, err)
	require.Equal(t, someMetadata, ms)
	for method, r := range requests() {
		b := appendRequest(nil, method, r)
		for n := range b {
			_, err := decodeRequest(method, b[:n])
			require.Error(t, err, "%s of %d bytes", method, n)
		}
		_, err = decodeRequest(method, append(b, 0))
		require.ErrorContains(t, err, "too many")
		b[0] = 9
		_, err = decodeRequest(method, b)
		require.ErrorContains(t, err, "version 9")
	}
}

func TestSeriesInOrder(t *testing.T) {
	ss := someSeries(t)
	ss[3], ss[4] = ss[4], ss[3]
	_, err := decodeSeries(encodeSeries(t, ss), free)
	require.ErrorContains(t, err, "out of order")
}

func decodeSeries(messages [][]byte, take func(int64) error) ([]chunk.Series, error) {
	r := NewRemote(func(context.Context, string) (ClientConn, error) {
		return &reply{tape: tape{messages}}, nil
	})
	set, err := r.Select(context.Background(), series.Selector{Take: take})
	if err != nil {
		return nil, err
	}
	var out []chunk.Series
	for set.Next() {
		out = append(out, set.At())
	}
	return out, set.Err()
}

// bounded returns an implementation of Take. It rejects more memory than a fuzzer's input may ever need.
func bounded(t *testing.T) func(int64) error {
	left := int64(64 << 20)
	return func(n int64) error {
		require.GreaterOrEqual(t, n, int64(0))
		if left -= n; left < 0 {
			return errTooMuch
		}
		return nil
	}
}

func FuzzRequest(f *testing.F) {
	methods := []string{
		methodSelect, methodNames, methodValues, methodExemplars, methodMetadata, methodPartial, methodChanges, methodCardinality, methodCount,
	}
	for i, m := range methods {
		f.Add(uint8(i), appendRequest(nil, m, requests()[m]))
	}
	f.Fuzz(func(t *testing.T, i uint8, data []byte) {
		method := methods[int(i)%len(methods)]
		r, err := decodeRequest(method, data)
		if err != nil {
			return
		}
		again, err := decodeRequest(method, appendRequest(nil, method, r))
		require.NoError(t, err)
		require.Equal(t, r, again)
	})
}

func FuzzSeries(f *testing.F) {
	few := slices.DeleteFunc(someSeries(f), func(s chunk.Series) bool { return len(s.Chunks) > 1 }) // Fuzzing is slow with large seeds.
	packed, plain := encodeSeries(f, few), encodeSeries(f, few[:3])
	f.Add(packed[0], packed[1])
	f.Add(plain[0], plain[1])
	f.Add(plain[0], packed[0])
	f.Fuzz(func(t *testing.T, a, b []byte) {
		got, err := decodeSeries([][]byte{a, b}, bounded(t))
		if err != nil {
			return
		}
		again, err := decodeSeries(encodeSeries(t, got), free)
		require.NoError(t, err)
		require.Len(t, again, len(got))
	})
}

func FuzzLists(f *testing.F) {
	for _, messages := range [][][]byte{
		encodeList(f, someStrings, &sortedStrings{}), encodeList(f, someExemplars, exemplars{}), encodeList(f, someMetadata, metadata{}),
		encodeList(f, someChanges, tellings{}),
		encodeList(f, someCounts(), counts{}),
	} {
		f.Add(messages[0], messages[1])
	}
	f.Add(append([]byte{byte(kindPart)}, "part"...), appendFailure([]byte{byte(kindFailure)}, leaf.Failure{Text: "no"}))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		messages := [][]byte{a, b}
		fuzzList(t, messages, func() codec[string] { return &sortedStrings{} })
		fuzzList(t, messages, func() codec[frame.Metadata] { return metadata{} })
		fuzzList(t, messages, func() codec[changesResponse] { return tellings{} })
		_, _ = read(messages, exemplars{}) // NaN is not equal to itself.
		_, _ = read(messages, counts{})
	})
}

func fuzzList[T any](t *testing.T, messages [][]byte, c func() codec[T]) {
	got, err := read(messages, c())
	if err != nil {
		return
	}
	again, err := read(encodeList(t, got, c()), c())
	require.NoError(t, err)
	require.Equal(t, got, again)
}
