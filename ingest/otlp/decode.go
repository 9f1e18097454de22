package otlp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
	"unsafe"

	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
	userscope "github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// decoder decodes a body into a batch, whose Labeler it is. It is reused.
type decoder struct {
	batch ingest.Batch
	*translation
	period uint64 // period of the request, for seen
	marks  []uint32
	// writer is a hash of the writer's scope and extra labels, and zero without them. It keeps their warnings and start times apart.
	writer    uint64
	extra     ingest.ExtraLabels
	userScope *userscope.Scope // nil without one
	body      []byte
	// side has copies of attributes that were not adjacent in the body.
	side []byte

	resources []resource
	scopes    []scope
	metrics   []metric
	sources   []source // for each run

	points   int // number of data points so far
	refused  int // how many of them the decoder rejected
	warnings warnings

	// The number of deltas that collide with another one, and the run of the first that does.
	collisions   int
	collidingRun int
	// deltaMessages has the data points that are deltas, in order.
	deltaMessages []deltaMessage

	// The number of data points whose start time alternates, and the first of them with its first run.
	overlapping      int
	overlappingPoint int32
	overlappingRun   int

	buckets    int           // maximum number in a histogram
	mostLabels int           // maximum number for a series
	lookback   time.Duration // of queries, for target_info
	scratch
	memory
}

// place is the position of attributes: in the body, or in side.
type place struct {
	from, to uint32
	side     bool
}

// resource has the data of a ResourceMetrics message.
type resource struct {
	at  place // the Resource message
	key ingest.Key
	// identity is like key, but covers only the attributes that become labels of metrics.
	identity ingest.Key
	// invalid says that the attributes can't be read, identified that they give a job or an instance, and described that
	// there are others than the identifying ones.
	invalid, identified, described bool
	first, last                    uint64 // range of its data points' timestamps, in nanoseconds
	labels                         *resourceLabels
}

// scope is an instrumentation library.
type scope struct {
	resource  int32
	at        place // the InstrumentationScope message
	schemaURL []byte
	key       ingest.Key
	identity  ingest.Key // see resource.identity
	labels    *scopeLabels
}

type metric struct {
	scope            int32
	kind             kind
	delta            bool
	name, help, unit []byte
	key              ingest.Key
	identity         ingest.Key // see resource.identity
	family           string     // set when first needed
	err              error      // why there is no family
}

// part identifies one of the series of a data point.
type part uint8

const (
	valuePart part = iota
	sumPart
	countPart
	bucketPart
	quantilePart
	infoPart // belongs to a resource, not to a data point
	numParts
)

// source has what determines the labels of a run.
type source struct {
	of         int32 // index of the metric or, for infoPart, of the resource
	point      int32
	attributes place
	part       part
	bound      float64 // upper bound of a bucket, or a quantile
}

// Memory of repeated elements when decoded.
const (
	floatBytes     = 24
	runBytes       = int64(unsafe.Sizeof(ingest.Run{}) + unsafe.Sizeof(source{}))
	metricBytes    = int64(unsafe.Sizeof(metric{}))
	resourceBytes  = int64(unsafe.Sizeof(resource{}) + unsafe.Sizeof(scope{}))
	histogramBytes = int64(unsafe.Sizeof(frame.Histogram{})) + 256
	exemplarBytes  = int64(unsafe.Sizeof(frame.Exemplar{}))
	metadataBytes  = int64(unsafe.Sizeof(frame.Metadata{}))
	quantileBytes  = int64(unsafe.Sizeof(quantile{}))
	layerBytes     = int64(unsafe.Sizeof(layer{}))
	deltaBytes     = int64(unsafe.Sizeof(deltaRun{}) + unsafe.Sizeof(deltaMessage{}) + 6*unsafe.Sizeof(storedDelta(0))) // A map has spare room.
	memoryQuantum  = 256 << 10
)

// memory accounts for the memory of a decoded request. Take is called in large steps.
type memory struct {
	take  func(int64) error
	most  int64 // limit
	paid  int64
	spare int64 // accounted for, but not used yet
}

// use accounts for n bytes.
func (m *memory) use(n int64) error {
	if m.spare -= n; m.spare >= 0 {
		return nil
	}
	n = max(-m.spare, memoryQuantum)
	if m.paid += n; m.paid > m.most+memoryQuantum {
		return ingest.Errorf(ingest.DecodedTooLarge, "the limit is %d bytes", m.most)
	}
	m.spare += n
	return m.take(n)
}

// decode decodes body, an ExportMetricsServiceRequest, which must not change while the batch is in use.
func (d *decoder) decode(t *translation, body []byte) error {
	d.reset()
	d.translation, d.body = t, body
	d.batch.Source = d
	d.period = ingest.SeenPeriod(time.Now())
	err := d.each(0, len(body), func(f protobuf.Field, _, end int) error {
		if f.Num != 1 {
			return nil
		}
		if err := f.Want(protobuf.BytesType); err != nil {
			return err
		}
		return d.resource(end-len(f.B), end)
	})
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*ingest.Error](err); ok {
		return e
	}
	return &ingest.Error{Reason: ingest.BadMessage, Err: err}
}

func (d *decoder) reset() {
	d.batch.Reset()
	clear(d.resources)
	clear(d.scopes)
	clear(d.metrics)
	d.scratch.reset()
	d.translation, d.body, d.side, d.marks = nil, nil, d.side[:0], d.marks[:0]
	d.resources, d.scopes, d.metrics, d.sources = d.resources[:0], d.scopes[:0], d.metrics[:0], d.sources[:0]
	d.points, d.refused, d.warnings = 0, 0, nil
	d.collisions, d.overlapping = 0, 0
	d.deltaMessages = d.deltaMessages[:0]
	d.paid, d.spare = 0, 0
}

// maxPooled limits the columns of decoders that are kept for reuse.
const maxPooled = 1 << 16

// small reports whether the decoder is worth keeping.
func (d *decoder) small() bool {
	b := &d.batch
	batch := max(cap(b.Runs), cap(b.Times), cap(b.Histograms), cap(b.Exemplars), cap(b.Metadata))
	return max(batch, cap(d.metrics), cap(d.deltaMessages), cap(d.side)/16, d.scratch.size()) <= maxPooled
}

// each calls do for all fields of the message in body[from:to], with their positions.
func (d *decoder) each(from, to int, do func(f protobuf.Field, start, end int) error) error {
	b := d.body[:to]
	for i := from; i < to; {
		f, end, err := protobuf.Next(b, i)
		if err == nil {
			err = do(f, i, end)
		}
		if err != nil {
			return err
		}
		i = end
	}
	return nil
}

// oldScopes is the field in which metrics were sent before OTLP 0.15. Some senders sent them in both fields.
const oldScopes = 1000

// resource reads the ResourceMetrics in body[from:to]. The resource's attributes may come after its metrics.
func (d *decoder) resource(from, to int) error {
	r := resource{first: math.MaxUint64}
	scopes := oldScopes
	err := d.each(from, to, func(f protobuf.Field, _, end int) error {
		switch f.Num {
		case 1:
			r.at = place{from: uint32(end - len(f.B)), to: uint32(end)}
			return f.Want(protobuf.BytesType)
		case 2:
			scopes = 2
			return f.Want(protobuf.BytesType)
		case oldScopes:
			return f.Want(protobuf.BytesType)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("resource: %w", err)
	}
	r.key = d.hash.Mix(d.hash.Start(), d.hash.Sum(d.bytes(r.at)), ingest.Key{})
	d.surveyAttributes(&r)
	d.resources = append(d.resources, r)
	if err := d.use(resourceBytes); err != nil {
		return err
	}
	err = d.each(from, to, func(f protobuf.Field, _, end int) error {
		if f.Num != scopes {
			return nil
		}
		return d.scope(end-len(f.B), end)
	})
	if err != nil {
		return err
	}
	return d.targetInfo(int32(len(d.resources) - 1))
}

// scope reads the ScopeMetrics in body[from:to].
func (d *decoder) scope(from, to int) error {
	r := len(d.resources) - 1
	s := scope{resource: int32(r), key: d.resources[r].key, identity: d.resources[r].identity}
	err := d.each(from, to, func(f protobuf.Field, _, end int) error {
		if f.Num > 3 {
			return nil
		}
		switch f.Num {
		case 1:
			s.at = place{from: uint32(end - len(f.B)), to: uint32(end)}
		case 3:
			s.schemaURL = f.B
		}
		return f.Want(protobuf.BytesType)
	})
	if err != nil {
		return fmt.Errorf("scope: %w", err)
	}
	if d.settings.PromoteScopeMetadata {
		library, schemaURL := d.hash.Sum(d.bytes(s.at)), d.hash.Sum(s.schemaURL)
		s.key = d.hash.Mix(s.key, library, schemaURL)
		s.identity = d.hash.Mix(s.identity, library, schemaURL)
	}
	d.scopes = append(d.scopes, s)
	if err := d.use(resourceBytes); err != nil {
		return err
	}
	return d.each(from, to, func(f protobuf.Field, _, end int) error {
		if f.Num != 2 {
			return nil
		}
		return d.metric(end-len(f.B), end)
	})
}

func (d *decoder) bytes(p place) []byte {
	if p.side {
		return d.side[p.from:p.to]
	}
	return d.body[p.from:p.to]
}

// gather adds the field in body[from:to] to attributes. Adjacent fields are not copied.
func (d *decoder) gather(p *place, from, to int) {
	switch {
	case p.from == p.to:
		*p = place{from: uint32(from), to: uint32(to)}
	case !p.side && int(p.to) == from:
		p.to = uint32(to)
	default:
		if !p.side {
			start := uint32(len(d.side))
			d.side = append(d.side, d.body[p.from:p.to]...)
			*p = place{from: start, side: true}
		}
		d.side = append(d.side, d.body[from:to]...)
		p.to = uint32(len(d.side))
	}
}

// point has the common data of all kinds of data points.
type point struct {
	t, st      int64
	stale      bool // the point has no value
	attributes place
	key        ingest.Key // hash of the metric and the attributes
	identity   uint64     // like key, but see resource.identity
}

func milliseconds(ns uint64) int64 { return int64(ns) / int64(time.Millisecond) }

// staleFlag marks a data point without a value: the series has ended.
const staleFlag = 1

// run adds a run for one series of a data point, with the elements added to the columns since r began.
func (d *decoder) run(r ingest.Run, p *point, what part, bound float64) error {
	b := &d.batch
	r.Key = d.hash.Mix(p.key, d.parts[what], ingest.Key{})
	if what == bucketPart || what == quantilePart {
		r.Key = d.hash.Mix(r.Key, d.numberKey(math.Float64bits(bound)), ingest.Key{})
	}
	r.Floats.To, r.Histograms.To, r.Exemplars.To = uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
	b.Runs = append(b.Runs, r)
	d.sources = append(d.sources, source{
		of: int32(len(d.metrics) - 1), point: int32(d.points), attributes: p.attributes, part: what, bound: bound,
	})
	return d.use(runBytes)
}

// numberKey hashes the bits of a number.
func (d *decoder) numberKey(bits uint64) ingest.Key {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], bits)
	return d.hash.Sum(b[:])
}

// begin returns a run that begins at the end of the columns.
func (d *decoder) begin() ingest.Run {
	b := &d.batch
	var r ingest.Run
	r.Floats.From, r.Histograms.From, r.Exemplars.From = uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
	return r
}

// float adds a sample to a series of its own.
func (d *decoder) float(p *point, what part, bound, v float64) error {
	r := d.begin()
	if err := d.sample(p, v); err != nil {
		return err
	}
	return d.run(r, p, what, bound)
}

// sample adds a sample to the columns.
func (d *decoder) sample(p *point, v float64) error {
	if p.stale {
		v = math.Float64frombits(value.StaleNaN)
	}
	b := &d.batch
	b.Times, b.Values = append(b.Times, p.t), append(b.Values, v)
	if p.st != 0 || len(b.Starts) > 0 {
		for len(b.Starts) < len(b.Times)-1 {
			b.Starts = append(b.Starts, 0)
		}
		b.Starts = append(b.Starts, p.st)
	}
	return d.use(floatBytes)
}

// rejectedPoints returns the number of data points that were rejected at least in part. Call it after the batch was
// appended.
func (d *decoder) rejectedPoints() int {
	n, last := d.refused, int32(-1)
	for i := range d.batch.Runs {
		if s := &d.sources[i]; d.batch.Runs[i].Refused && s.part != infoPart && s.point != last {
			last = s.point
			n++
		}
	}
	return n
}

// scratch is reusable memory for a data point and for labels.
type scratch struct {
	bounds    []float64
	counts    []uint64
	quantiles []quantile
	exemplars []example
	pairs     []series.Pair
	layers    []layer
	text      []byte // values that were converted to text; never overwritten
	names     map[string]name
	last      pointLabels
	hashed    []series.Pair // the labels for labelHash
	deltas    []deltaRun    // see findCollisions
	stored    map[storedDelta]int
	widest    int // length of the largest list or map so far
}

func (s *scratch) reset() {
	clear(s.exemplars[:cap(s.exemplars)])
	clear(s.pairs[:cap(s.pairs)])
	clear(s.layers[:cap(s.layers)])
	clear(s.last.layers[:cap(s.last.layers)])
	s.last, s.widest = pointLabels{layers: s.last.layers[:0]}, 0
	s.text = nil // Labels of the last request may refer to it.
	clear(s.names)
	clear(s.hashed[:cap(s.hashed)])
	clear(s.stored)
}

func (s *scratch) size() int {
	return max(cap(s.bounds), cap(s.counts), cap(s.quantiles), cap(s.exemplars), cap(s.pairs), cap(s.layers), cap(s.hashed), cap(s.deltas))
}
