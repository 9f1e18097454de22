package kube

import (
	"iter"
	"math"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/value"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// Interval is the scrape interval.
	Interval       = 30 * time.Second
	intervalMillis = int64(Interval / time.Millisecond)

	// batchScrapes is the number of scrapes of a series in a request. They span less than the hour for which Prometheus' head
	// accepts samples as in order.
	batchScrapes = 90
	// requestBytes is the uncompressed size at which a request is full.
	requestBytes = 1 << 20
)

// scrapeAt returns the number of the scrape interval that contains t, counted from the Unix epoch.
func scrapeAt(t time.Time) int64 { return t.UnixMilli() / intervalMillis }

// lifetime has the scrapes from first to before end.
type lifetime struct{ first, end int64 }

// schedule says when a series has samples.
type schedule struct {
	lifetime
	stride int64  // Only scrapes whose number is a multiple of it have a sample.
	offset int64  // of a scrape in its interval, in milliseconds
	clock  uint64 // If it is not 0, the exporter sets the timestamps, and this is their seed.
}

func (s *schedule) timestamp(scrape int64) int64 {
	const maxAgeMillis = 15_000 // of cAdvisor's last measurement
	t := scrape*intervalMillis + s.offset
	if s.clock != 0 {
		t -= int64(uniform(s.clock, scrape) * maxAgeMillis)
	}
	return t
}

type series struct {
	schedule
	name   string
	labels []byte // the other labels, encoded; shared between series
	seed   uint64
	value  signal
}

// Requests returns the compressed remote-write 1.0 requests for the scrapes in [from, to). They must be sent in order.
func (c *Cluster) Requests(from, to time.Time) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var request, samples, message []byte
		for first := scrapeAt(from); first < scrapeAt(to); first += batchScrapes {
			batch := lifetime{first, min(first+batchScrapes, scrapeAt(to))}
			for i := range c.series {
				s := &c.series[i]
				samples = s.appendSamples(samples[:0], batch)
				if len(samples) > 0 {
					message = append(s.appendLabels(message[:0]), samples...)
					request = protowire.AppendBytes(append(request, tagSeries), message)
				}

				endsBatch := i == len(c.series)-1 && len(request) > 0
				if endsBatch || len(request) >= requestBytes {
					if !yield(s2.EncodeSnappy(nil, request)) {
						return
					}
					request = request[:0]
				}
			}
		}
	}
}

// The protobuf tags of remote write 1.0.
const (
	tagSeries      = 1<<3 | byte(protowire.BytesType)
	tagLabel       = 1<<3 | byte(protowire.BytesType)
	tagLabelName   = 1<<3 | byte(protowire.BytesType)
	tagLabelValue  = 2<<3 | byte(protowire.BytesType)
	tagSample      = 2<<3 | byte(protowire.BytesType)
	tagSampleValue = 1<<3 | byte(protowire.Fixed64Type)
	tagSampleTime  = 2<<3 | byte(protowire.VarintType)
)

func (s *series) appendLabels(dst []byte) []byte {
	return append(appendLabel(dst, "__name__", s.name), s.labels...)
}

func (s *series) appendSamples(dst []byte, batch lifetime) []byte {
	for scrape := max(batch.first, s.first); scrape < min(batch.end, s.end); scrape++ {
		if scrape%s.stride == 0 {
			dst = appendSample(dst, s.timestamp(scrape), math.Float64bits(s.value(s.seed, scrape-s.first)))
		}
	}

	// A scraper does not mark series as stale that have timestamps of their own.
	if s.clock == 0 && batch.first <= s.end && s.end < batch.end {
		dst = appendSample(dst, s.timestamp(s.end), value.StaleNaN)
	}
	return dst
}

func appendSample(dst []byte, t int64, bits uint64) []byte {
	var buf [32]byte
	sample := protowire.AppendFixed64(append(buf[:0], tagSampleValue), bits)
	sample = protowire.AppendVarint(append(sample, tagSampleTime), uint64(t))
	return protowire.AppendBytes(append(dst, tagSample), sample)
}

func appendLabel(dst []byte, name, text string) []byte {
	var buf [256]byte
	label := protowire.AppendString(append(buf[:0], tagLabelName), name)
	label = protowire.AppendString(append(label, tagLabelValue), text)
	return protowire.AppendBytes(append(dst, tagLabel), label)
}
