package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxAttributes limits attributes that need not become labels, and all others if there is no limit for labels.
	maxAttributes = 10_000
	// maxConvertedBytes limits the values of a set of attributes that are not strings, as text.
	maxConvertedBytes = 4 << 20
)

func (d *decoder) mostResourceAttributes() int { return max(d.mostLabels, maxAttributes) }

// attributes appends the attributes in b, which are KeyValue messages in the field num, or in any field if it is 0. More
// than most attributes are an error: every series of a request may have the same ones. Afterwards d.text has the values
// that were converted.
func (d *decoder) attributes(dst []series.Pair, b []byte, num, most int) ([]series.Pair, error) {
	d.forgetText()
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err == nil && (f.Num == num || num == anyField) {
			if err = f.Want(protobuf.BytesType); err == nil {
				dst, err = d.attribute(dst, f.B)
			}
		}
		if len(dst) > most {
			return dst, tooManyLabels(most)
		}
		if e, ok := errors.AsType[*ingest.Error](err); ok {
			return dst, e
		}
		if err != nil {
			return dst, &ingest.Error{Reason: ingest.BadMessage, Err: fmt.Errorf("attribute: %w", err)}
		}
		i = end
	}
	return dst, nil
}

// forgetText begins a new set of converted values. The memory of earlier ones is freed once nothing refers to them.
func (d *decoder) forgetText() { d.text = d.text[len(d.text):] }

func tooManyLabels(most int) error {
	return ingest.Errorf(ingest.TooManyLabels, "more than %d attributes", most)
}

// attribute appends an attribute, with its value as text.
func (d *decoder) attribute(dst []series.Pair, b []byte) ([]series.Pair, error) {
	var p series.Pair
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return dst, err
		}
		i = end
		switch f.Num {
		case 1:
			err, p.Name = f.Want(protobuf.BytesType), f.B
		case 2:
			if err = f.Want(protobuf.BytesType); err == nil {
				p.Value, err = d.value(f.B)
			}
		}
		if err != nil {
			return dst, err
		}
	}
	return append(dst, p), nil
}

// The fields of an AnyValue. It has one of them.
const (
	stringValue = 1
	boolValue   = 2
	intValue    = 3
	doubleValue = 4
	arrayValue  = 5
	mapValue    = 6
	bytesValue  = 7
)

// value converts an AnyValue to text: strings are unchanged, lists and maps become JSON.
func (d *decoder) value(b []byte) ([]byte, error) {
	f, err := anyValue(b)
	if err != nil {
		return nil, err
	}
	if f.Num == stringValue {
		return f.B, nil
	}
	from := len(d.text)
	if len(f.B) > maxTree {
		return nil, errTree
	}
	if from > maxConvertedBytes {
		return nil, ingest.Errorf(ingest.LabelValueTooLong, "the attributes have more than %d bytes", maxConvertedBytes)
	}
	switch f.Num {
	case boolValue:
		d.text = strconv.AppendBool(d.text, f.V != 0)
	case intValue:
		d.text = strconv.AppendInt(d.text, int64(f.V), 10)
	case doubleValue:
		d.text = appendDouble(d.text, f.Float())
	case bytesValue:
		d.text = base64.StdEncoding.AppendEncode(d.text, f.B)
	case arrayValue, mapValue:
		if more := len(f.B) - d.widest; more > 0 { // Only one tree is in memory at a time.
			d.widest += more
			if err := d.use(treeGain * int64(more)); err != nil {
				return nil, err
			}
		}
		v, err := tree(f, maxDepth)
		if err != nil {
			return nil, err
		}
		var text bytes.Buffer
		enc := json.NewEncoder(&text)
		enc.SetEscapeHTML(false)
		if enc.Encode(v) != nil {
			return nil, nil // JSON has no infinity; Prometheus has no label in this case either.
		}
		d.text = append(d.text, bytes.TrimSuffix(text.Bytes(), []byte{'\n'})...)
	}
	return d.text[from:len(d.text):len(d.text)], nil
}

// anyValue returns the field of an AnyValue; if there are several, the last.
func anyValue(b []byte) (value protobuf.Field, err error) {
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return f, err
		}
		i = end
		switch f.Num {
		case boolValue, intValue:
			err = f.Want(protobuf.VarintType)
		case doubleValue:
			err = f.Want(protobuf.Fixed64Type)
		case stringValue, arrayValue, mapValue, bytesValue:
			err = f.Want(protobuf.BytesType)
		default:
			continue
		}
		if err != nil {
			return f, err
		}
		value = f
	}
	return value, nil
}

// appendDouble formats a number as JavaScript does.
func appendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 0):
		if f < 0 {
			dst = append(dst, '-')
		}
		return append(dst, "Infinity"...)
	}
	text, err := json.Marshal(f)
	if err != nil {
		panic(err) // All other numbers can be marshalled.
	}
	return append(dst, text...)
}

// Limits of lists and maps. Larger ones could not be labels.
const (
	maxDepth = 100
	maxTree  = 1 << 20
	// treeGain is about how many bytes of memory one byte of a list or map can take as Go values.
	treeGain = 24
)

var errTree = errors.New("a value is too large, or nested too deep")

// tree converts the field of an AnyValue to a value for encoding/json.
func tree(f protobuf.Field, depth int) (any, error) {
	switch f.Num {
	case stringValue:
		return string(f.B), nil
	case boolValue:
		return f.V != 0, nil
	case intValue:
		return int64(f.V), nil
	case doubleValue:
		return f.Float(), nil
	case bytesValue:
		if len(f.B) > 0 { // Empty bytes are null, as in Prometheus.
			return f.B, nil
		}
	case arrayValue:
		return treeList(f.B, depth-1)
	case mapValue:
		return treeMap(f.B, depth-1)
	}
	return nil, nil
}

func treeList(b []byte, depth int) (any, error) {
	list := []any{}
	err := children(b, depth, func(b []byte) error {
		f, err := anyValue(b)
		if err != nil {
			return err
		}
		v, err := tree(f, depth)
		list = append(list, v)
		return err
	})
	return list, err
}

func treeMap(b []byte, depth int) (any, error) {
	all := map[string]any{}
	err := children(b, depth, func(b []byte) error {
		var key string
		var value protobuf.Field
		for i := 0; i < len(b); {
			f, end, err := protobuf.Next(b, i)
			if err != nil {
				return err
			}
			i = end
			switch f.Num {
			case 1:
				err, key = f.Want(protobuf.BytesType), string(f.B)
			case 2:
				if err = f.Want(protobuf.BytesType); err == nil {
					value, err = anyValue(f.B)
				}
			}
			if err != nil {
				return err
			}
		}
		v, err := tree(value, depth)
		all[key] = v
		return err
	})
	return all, err
}

// children calls do for the messages in an ArrayValue or a KeyValueList.
func children(b []byte, depth int, do func(b []byte) error) error {
	if depth == 0 {
		return errTree
	}
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err == nil && f.Num == 1 {
			if err = f.Want(protobuf.BytesType); err == nil {
				err = do(f.B)
			}
		}
		if err != nil {
			return err
		}
		i = end
	}
	return nil
}
