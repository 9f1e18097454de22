package check

import (
	"bytes"
	"fmt"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

// census has the sizes of a body that determine the cost of parsing it. They are counted in one pass, without allocating.
type census struct {
	families   int64 // or their HELP and TYPE lines
	metrics    int64 // lines or messages; each is at least one series
	series     int64 // at most, without those that a Pushgateway adds to a text
	labelBytes int64 // of the names and labels of all these series
	elements   int64 // labels, and other parts of a metric that are allocated one by one
}

// count takes the census of a tidy text, or of delimited messages.
func count(data []byte, delimited bool) (census, error) {
	var c census
	if delimited {
		if err := c.messages(data); err != nil {
			return c, fmt.Errorf("protobuf: %w", err)
		}
		return c, nil
	}
	number := 0
	for line := range bytes.Lines(data) {
		number++
		switch line[0] {
		case '\n':
		case '#':
			c.families++
		default:
			labels, closed := countLabels(line)
			if !closed { // Prometheus' parser would continue the series on the next line.
				return c, fmt.Errorf(`line %d: a quote is not closed; in a label value, write a quote as \" and a line feed as \n`, number)
			}
			c.metrics++
			c.elements += int64(labels)
			c.labelBytes += int64(len(line))
		}
	}
	c.series = c.metrics
	return c, nil
}

// Fields of the messages in io.prometheus.client.
const (
	familyName       = 1
	familyMetric     = 4
	metricLabel      = 1
	metricCounter    = 3
	metricSummary    = 4
	metricHistogram  = 7
	counterExemplar  = 2
	bucketOrQuantile = 3
	bucketExemplar   = 3
	negativeDeltas   = 10
	negativeCounts   = 11
	positiveDeltas   = 13
	positiveCounts   = 14
	nativeExemplar   = 16
)

const (
	// nativeBucketsPerElement is how many buckets of a native histogram take the memory of a label. Each has at least a byte.
	nativeBucketsPerElement = 4
	// seriesPerCollection are _sum, _count, the bucket +Inf and a native histogram.
	seriesPerCollection = 4
)

func (c *census) messages(data []byte) error {
	for i := 0; i < len(data); {
		size, from, err := protobuf.Varint(data, i)
		if err != nil {
			return err
		}
		if size > uint64(len(data)-from) {
			return protobuf.ErrTruncated
		}
		i = from + int(size)
		name, before := 0, c.series
		err = fields(data[from:i], func(f protobuf.Field) error {
			switch f.Num {
			case familyName:
				name = max(name, len(f.B))
			case familyMetric:
				return c.metric(f.B)
			}
			return nil
		})
		if err != nil {
			return err
		}
		c.families++
		c.labelBytes += int64(name) * (c.series - before)
	}
	return nil
}

func (c *census) metric(b []byte) error {
	series, labels := int64(1), 0
	err := fields(b, func(f protobuf.Field) error {
		switch f.Num {
		case metricLabel:
			c.elements++
			labels += len(f.B)
		case metricCounter:
			return c.exemplarOf(f.B, counterExemplar)
		case metricSummary, metricHistogram:
			bounds, err := c.collection(f.B)
			series += bounds + seriesPerCollection - 1
			return err
		}
		return nil
	})
	c.metrics++
	c.series += series
	c.labelBytes += series * int64(labels)
	return err
}

// collection counts the parts of a summary or histogram, and returns the number of its quantiles or classic buckets.
func (c *census) collection(b []byte) (bounds int64, err error) {
	err = fields(b, func(f protobuf.Field) error {
		switch f.Num {
		case bucketOrQuantile:
			bounds++
			return c.exemplarOf(f.B, bucketExemplar)
		case nativeExemplar:
			return c.exemplar(f.B)
		case negativeDeltas, positiveDeltas, negativeCounts, positiveCounts:
			c.elements += 1 + int64(len(f.B))/nativeBucketsPerElement
		default:
			if f.Wire == protobuf.BytesType { // a span
				c.elements++
			}
		}
		return nil
	})
	return bounds, err
}

// exemplarOf counts the exemplar in a field of a message.
func (c *census) exemplarOf(b []byte, num int) error {
	return fields(b, func(f protobuf.Field) error {
		if f.Num != num || f.Wire != protobuf.BytesType {
			return nil
		}
		return c.exemplar(f.B)
	})
}

func (c *census) exemplar(b []byte) error {
	c.elements++
	return fields(b, func(protobuf.Field) error {
		c.elements++
		return nil
	})
}

// fields calls do for each field of a message.
func fields(b []byte, do func(protobuf.Field) error) error {
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err == nil {
			err = do(f)
		}
		if err != nil {
			return err
		}
		i = end
	}
	return nil
}
