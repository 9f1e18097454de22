package wire

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// version of requests, and of the answers to them.
const version = 3

// Matcher is a matcher as it is sent, with its regular expression not yet compiled.
type Matcher struct {
	Type        labels.MatchType
	Name, Value string
}

// request has the parameters of all methods.
type request struct {
	by       leaf.Planned
	rule     bool            // see leaf.ForRule
	cheap    bool            // see leaf.ForCheapRule
	selector series.Selector // its Matchers and Take are not used
	name     string          // of the label whose values are wanted
	sets     [][]Matcher     // one, unless exemplars are wanted or an expression has several
	// An expression, its times, and its lookback.
	expr     []byte
	grid     eval.Grid
	lookback int64
	perStep  bool // Statistics of each step are wanted.
	since    changes.Stamp
	metrics  []changes.Metric // see changes.ForMetrics
	maxBytes int64            // of a page
}

const (
	flagLabelsOnly = 1 << iota
	flagShards
	flagBulk
)

const (
	// flagGaps says that the plan knows of the node's gaps.
	flagGaps = 1 << iota
	// flagRule marks the request of a rule.
	flagRule
	// flagCheap adds that the last evaluation of its group was cheap.
	flagCheap
	// flagMetrics says that a request for changes ends with a list of metrics.
	flagMetrics
)

func appendRequest(dst []byte, method string, r *request) []byte {
	dst = appendGaps(binary.AppendUvarint(append(dst, version), r.by.Epoch), r.by.Gaps)
	if r.rule {
		dst[len(dst)-1] |= flagRule
	}
	if r.cheap {
		dst[len(dst)-1] |= flagCheap
	}
	if len(r.metrics) > 0 {
		dst[len(dst)-1] |= flagMetrics
	}
	switch method {
	case methodSelect, methodNames, methodCardinality, methodCount, methodExtents:
		return appendSelector(dst, r)
	case methodPage:
		return appendSelector(binary.AppendUvarint(dst, uint64(r.maxBytes)), r)
	case methodValues:
		return appendSelector(fields.AppendText(dst, r.name), r)
	case methodMerge:
		dst = appendSources(dst, r.by.Sources)
		fallthrough
	case methodPartial:
		dst = fields.AppendText(dst, r.expr)
		dst = binary.AppendVarint(dst, r.grid.Start)
		for _, n := range []int64{r.grid.Step, int64(r.grid.Steps), r.lookback} {
			dst = binary.AppendUvarint(dst, uint64(n))
		}
		perStep := byte(0)
		if r.perStep {
			perStep = 1
		}
		dst = appendSelector(append(dst, perStep), r)
		dst = binary.AppendUvarint(dst, uint64(len(r.sets)-1))
		for _, set := range r.sets[1:] {
			dst = appendMatchers(dst, set)
		}
	case methodChanges, methodWrites, methodHistory:
		dst = appendStamp(dst, r.since)
		if len(r.metrics) > 0 {
			dst = appendMetrics(dst, r.metrics)
		}
	case methodExemplars:
		dst = binary.AppendVarint(dst, r.selector.Mint)
		dst = binary.AppendVarint(dst, r.selector.Maxt)
		flags := byte(0)
		if r.selector.Shards != nil {
			flags = flagShards
		}
		if dst = append(dst, flags); flags != 0 {
			dst = appendShards(dst, r.selector.Shards)
		}
		dst = binary.AppendUvarint(dst, uint64(len(r.sets)))
		for _, set := range r.sets {
			dst = appendMatchers(dst, set)
		}
	}
	return dst
}

func appendGaps(dst []byte, gaps bool) []byte {
	if gaps {
		return append(dst, flagGaps)
	}
	return append(dst, 0)
}

func appendSources(dst []byte, sources []leaf.Source) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(sources)))
	for _, s := range sources {
		dst = appendGaps(append(dst, s.Node[:]...), s.Gaps)
		dst = appendShards(binary.AppendVarint(binary.AppendVarint(dst, s.Mint), s.Maxt), s.Shards)
	}
	return dst
}

func appendSelector(dst []byte, r *request) []byte {
	sel := &r.selector
	dst = binary.AppendVarint(dst, sel.Mint)
	dst = binary.AppendVarint(dst, sel.Maxt)
	flags := byte(0)
	if sel.SkipChunks {
		flags |= flagLabelsOnly
	}
	if sel.Shards != nil {
		flags |= flagShards
	}
	if sel.Bulk {
		flags |= flagBulk
	}
	dst = append(dst, flags)
	dst = binary.AppendUvarint(dst, uint64(max(sel.Limit, 0)))
	if sel.Shards != nil {
		dst = appendShards(dst, sel.Shards)
	}
	return appendMatchers(dst, r.sets[0])
}

func appendMatchers(dst []byte, ms []Matcher) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ms)))
	for _, m := range ms {
		dst = append(dst, byte(m.Type))
		dst = fields.AppendText(dst, m.Name)
		dst = fields.AppendText(dst, m.Value)
	}
	return dst
}

// maxLookback is the longest duration.
const maxLookback = uint64(math.MaxInt64 / time.Millisecond)

// maxShardBits is the most bits of a series.ShardSet.
const maxShardBits = 16

func appendShards(dst []byte, s *series.ShardSet) []byte {
	dst = append(dst, s.Bits)
	for from := 0; from < 1<<s.Bits; from += 8 {
		b := byte(0)
		for i := from; i < min(from+8, 1<<s.Bits); i++ {
			if s.Contains(series.Shard(i)) {
				b |= 1 << (i - from)
			}
		}
		dst = append(dst, b)
	}
	return dst
}

// withMarks adds the marks of an encoded request to a context. The rest is decoded only after it has been admitted.
func withMarks(ctx context.Context, b []byte) context.Context {
	d := decode(b)
	_, _ = d.Byte(), d.Uvarint()
	switch flags := d.Byte(); {
	case flags&flagCheap != 0:
		return leaf.ForCheapRule(ctx)
	case flags&flagRule != 0:
		return leaf.ForRule(ctx)
	}
	return ctx
}

func decodeRequest(method string, b []byte) (*request, error) {
	d := decode(b)
	if v := d.Byte(); d.Err() == nil && v != version {
		return nil, malformed("request has version %d, this node supports %d", v, version)
	}
	epoch, flags := d.Uvarint(), d.Byte()
	known := byte(flagGaps | flagRule | flagCheap)
	if method == methodChanges {
		known |= flagMetrics
	}
	if flags&^known != 0 {
		d.Failf("plan has flags %d", flags)
	}
	r := &request{by: leaf.Planned{Epoch: epoch, Gaps: flags&flagGaps != 0}, rule: flags&flagRule != 0, cheap: flags&flagCheap != 0}
	switch method {
	case methodSelect, methodNames, methodCardinality, methodCount, methodExtents:
		d.selector(r)
	case methodPage:
		r.maxBytes = int64(d.UpTo(math.MaxInt64))
		d.selector(r)
	case methodValues:
		r.name = string(d.Text())
		d.selector(r)
	case methodMerge:
		r.by.Sources = d.sources()
		fallthrough
	case methodPartial:
		r.expr = d.Text()
		d.grid(r)
		d.selector(r)
		for range d.Count(1) {
			r.sets = append(r.sets, d.matchers())
		}
	case methodChanges, methodWrites, methodHistory:
		r.since = d.stamp()
		if flags&flagMetrics != 0 {
			r.metrics = d.metrics()
		}
	case methodExemplars:
		r.selector.Mint, r.selector.Maxt = d.Varint(), d.Varint()
		switch flags := d.Byte(); flags {
		case 0:
		case flagShards:
			r.selector.Shards = d.shards()
		default:
			d.Failf("flags %d", flags)
		}
		for range d.Count(1) {
			r.sets = append(r.sets, d.matchers())
		}
	}
	return r, d.End()
}

func (d *decoder) gaps() bool {
	flags := d.Byte()
	if flags > flagGaps {
		d.Failf("plan has flags %d", flags)
	}
	return flags == flagGaps
}

func (d *decoder) sources() []leaf.Source {
	n := d.Uvarint()
	if n == 0 || n > leaf.MaxSources {
		d.Failf("%d sources, expected 1 to %d", n, leaf.MaxSources)
		return nil
	}
	sources := make([]leaf.Source, n)
	for i := range sources {
		s := &sources[i]
		copy(s.Node[:], d.Bytes(uint64(len(s.Node))))
		s.Gaps, s.Mint, s.Maxt, s.Shards = d.gaps(), d.Varint(), d.Varint(), d.shards()
	}
	return sources
}

func (d *decoder) grid(r *request) {
	start, step, steps, lookback := d.Varint(), d.Uvarint(), d.Uvarint(), d.Uvarint()
	perStep := d.Byte()
	if perStep > 1 || step > math.MaxInt64 || steps > math.MaxInt32 || lookback > maxLookback {
		d.Failf("%d steps of %d ms that look back %d ms", steps, step, lookback)
		return
	}
	r.grid, r.lookback = eval.Grid{Start: start, Step: int64(step), Steps: int(steps)}, int64(lookback)
	r.perStep = perStep == 1
	if err := r.grid.Validate(); err != nil {
		d.Failf("%v", err)
	}
}

func (d *decoder) selector(r *request) {
	sel := &r.selector
	sel.Mint, sel.Maxt = d.Varint(), d.Varint()
	flags := d.Byte()
	if flags > flagLabelsOnly|flagShards|flagBulk {
		d.Failf("flags %d", flags)
	}
	sel.SkipChunks = flags&flagLabelsOnly != 0
	sel.Bulk = flags&flagBulk != 0
	limit := d.Uvarint()
	if limit > math.MaxInt {
		d.Failf("limit %d", limit)
	}
	sel.Limit = int(limit)
	if flags&flagShards != 0 {
		sel.Shards = d.shards()
	}
	r.sets = [][]Matcher{d.matchers()}
}

func (d *decoder) shards() *series.ShardSet {
	s := &series.ShardSet{Bits: d.Byte()}
	if s.Bits > maxShardBits {
		d.Failf("%d bits of shards", s.Bits)
		return nil
	}
	bits := d.Bytes((1<<s.Bits + 7) / 8)
	for i := range bits {
		for n := range 8 {
			if bits[i]&(1<<n) == 0 {
				continue
			}
			if 8*i+n >= 1<<s.Bits {
				d.Failf("shard %d of %d", 8*i+n, 1<<s.Bits)
				return nil
			}
			s.Add(series.Shard(8*i + n))
		}
	}
	return s
}

func (d *decoder) matchers() []Matcher {
	n := d.Count(3)
	if n == 0 {
		return nil
	}
	ms := make([]Matcher, n)
	for i := range ms {
		ms[i] = Matcher{Type: labels.MatchType(d.Byte()), Name: string(d.Text()), Value: string(d.Text())}
		if ms[i].Type > labels.MatchNotRegexp {
			d.Failf("matcher of type %d", ms[i].Type)
		}
	}
	return ms
}

// toSend converts matchers for sending.
func toSend(ms []*labels.Matcher) []Matcher {
	if len(ms) == 0 {
		return nil
	}
	out := make([]Matcher, len(ms))
	for i, m := range ms {
		out[i] = Matcher{Type: m.Type, Name: m.Name, Value: m.Value}
	}
	return out
}
