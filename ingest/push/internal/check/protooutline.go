package check

import (
	"bytes"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

// Further fields of the messages in io.prometheus.client.
const (
	familyHelp     = 2
	familyType     = 3
	metricGauge    = 2
	metricUntyped  = 5
	labelName      = 1
	labelValue     = 2
	plainValue     = 1
	counterCreated = 3
)

// valueFields has the field of a metric for each type that an outline can vouch for.
var valueFields = map[dto.MetricType]int{
	dto.MetricType_COUNTER: metricCounter, dto.MetricType_GAUGE: metricGauge, dto.MetricType_UNTYPED: metricUntyped,
}

// messages outlines delimited messages. It reports false if the libraries have to check all of them.
func (o *outline) messages(data []byte) bool {
	for len(data) > 0 {
		message, size := protowire.ConsumeBytes(data)
		if size < 0 {
			return false
		}
		name, kind, plain := outlineFamily(message)
		if _, twice := o.seen[name]; twice || name == "" || name == PushTime || name == FailureTime {
			return false
		}

		o.seen[name] = !plain
		if plain {
			o.kinds[name] = kind
		} else {
			o.rest = append(o.rest, data[:size]...)
		}
		data = data[size:]
	}
	return true
}

// outlineFamily reports whether a message has only counters, gauges or untyped metrics, as client libraries write them. The name is
// empty if it is missing or unusual.
func outlineFamily(message []byte) (name string, kind Kind, plain bool) {
	metrics, last := 0, 0
	plain = true
	valid := all(message, func(f protobuf.Field) bool {
		inOrder := f.Num > last || f.Num == familyMetric && last == familyMetric
		last = f.Num
		switch {
		case f.Num == familyName && f.Wire == protobuf.BytesType:
			name = string(f.B)
		case f.Num == familyHelp && f.Wire == protobuf.BytesType:
			kind.Help = string(f.B)
		case f.Num == familyType && f.Wire == protobuf.VarintType:
			kind.Type = dto.MetricType(f.V)
		case f.Num == familyMetric && f.Wire == protobuf.BytesType:
			metrics++
			plain = plain && plainMetric(f.B, valueFields[kind.Type])
		default:
			plain = false
		}
		return inOrder
	})
	if !valid || nameEnd(name, true) != len(name) {
		return "", kind, false
	}
	return name, kind, plain && metrics > 0
}

// plainMetric reports whether a metric has sorted, ordinary labels, one value in a field, and nothing else.
func plainMetric(message []byte, valueField int) bool {
	var lastName []byte
	values := 0
	valid := all(message, func(f protobuf.Field) bool {
		switch {
		case f.Wire != protobuf.BytesType:
			return false
		case f.Num == metricLabel:
			name := plainLabel(f.B)
			sorted := bytes.Compare(lastName, name) < 0
			lastName = name
			return sorted
		}
		values++
		return f.Num == valueField && all(f.B, func(part protobuf.Field) bool {
			if part.Num == counterCreated && f.Num == metricCounter && part.Wire == protobuf.BytesType {
				return all(part.B, func(number protobuf.Field) bool { return number.Num <= 2 && number.Wire == protobuf.VarintType })
			}
			return part.Num == plainValue && part.Wire == protobuf.Fixed64Type
		})
	})
	return valid && values == 1
}

// plainLabel returns the name of a label, or nil if something may be wrong with it.
func plainLabel(message []byte) (name []byte) {
	next := labelName
	valid := all(message, func(f protobuf.Field) bool {
		if f.Num == labelName {
			name = f.B
		}
		next++
		return f.Num == next-1 && f.Num <= labelValue && f.Wire == protobuf.BytesType && utf8.Valid(f.B)
	})
	if !valid || bytes.HasPrefix(name, []byte("__")) || nameEnd(name, false) != len(name) {
		return nil
	}
	return name
}

// all reports whether a message can be decoded, and all its fields are acceptable.
func all(message []byte, acceptable func(protobuf.Field) bool) bool {
	for i := 0; i < len(message); {
		f, end, err := protobuf.Next(message, i)
		if err != nil || f.Num == 0 || !acceptable(f) {
			return false
		}
		i = end
	}
	return true
}
