package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest"
)

// jsonValue is the type of a JSON member, which determines its encoding in protobuf.
type jsonValue uint8

const (
	textValue jsonValue = iota
	base64Value
	hexValue // trace and span IDs are hexadecimal, not base64
	boolean
	varint
	enum
	sint32
	fixed64
	sfixed64
	double
	object
)

// member describes a member of a JSON object. A list becomes one field for each element.
type member struct {
	num   protowire.Number
	value jsonValue
	of    *message
}

// message has the members of a JSON object by name.
type message map[string]member

// request is the schema of an ExportMetricsServiceRequest, without unused parts.
var request = func() *message {
	anyValue := message{}
	keyValue := message{"key": {num: 1}, "value": {2, object, &anyValue}}
	maps.Copy(anyValue, (message{
		"stringValue": {num: stringValue}, "boolValue": {boolValue, boolean, nil}, "intValue": {intValue, varint, nil},
		"doubleValue": {doubleValue, double, nil}, "bytesValue": {bytesValue, base64Value, nil},
		"arrayValue":  {arrayValue, object, &message{"values": {1, object, &anyValue}}},
		"kvlistValue": {mapValue, object, &message{"values": {1, object, &keyValue}}},
	}))
	attributes := func(num protowire.Number) member { return member{num, object, &keyValue} }
	exemplar := message{
		"timeUnixNano": {2, fixed64, nil}, "asDouble": {3, double, nil}, "asInt": {6, sfixed64, nil},
		"spanId": {4, hexValue, nil}, "traceId": {5, hexValue, nil}, "filteredAttributes": attributes(7),
	}
	// Members common to all data points are added to each kind.
	points := func(attributesNum, flags protowire.Number, m message) *message {
		m["startTimeUnixNano"], m["timeUnixNano"] = member{2, fixed64, nil}, member{3, fixed64, nil}
		m["attributes"], m["flags"] = attributes(attributesNum), member{flags, varint, nil}
		return &message{"dataPoints": {1, object, &m}, "aggregationTemporality": {2, enum, nil}, "isMonotonic": {3, boolean, nil}}
	}
	numbers := points(7, 8, message{"asDouble": {4, double, nil}, "asInt": {6, sfixed64, nil}, "exemplars": {5, object, &exemplar}})
	buckets := message{"offset": {1, sint32, nil}, "bucketCounts": {2, varint, nil}}
	metric := message{
		"name": {num: 1}, "description": {num: 2}, "unit": {num: 3},
		"gauge": {5, object, numbers}, "sum": {7, object, numbers},
		"histogram": {9, object, points(9, 10, message{
			"count": {4, fixed64, nil}, "sum": {5, double, nil}, "bucketCounts": {6, fixed64, nil}, "explicitBounds": {7, double, nil},
			"exemplars": {8, object, &exemplar},
		})},
		"exponentialHistogram": {10, object, points(1, 10, message{
			"count": {4, fixed64, nil}, "sum": {5, double, nil}, "scale": {6, sint32, nil}, "zeroCount": {7, fixed64, nil},
			"positive": {8, object, &buckets}, "negative": {9, object, &buckets}, "exemplars": {11, object, &exemplar},
			"zeroThreshold": {14, double, nil},
		})},
		"summary": {11, object, points(7, 8, message{
			"count": {4, fixed64, nil}, "sum": {5, double, nil},
			"quantileValues": {6, object, &message{"quantile": {1, double, nil}, "value": {2, double, nil}}},
		})},
	}
	scope := message{"name": {num: 1}, "version": {num: 2}, "attributes": attributes(scopeAttributes)}
	return &message{"resourceMetrics": {1, object, &message{
		"resource":     {1, object, &message{"attributes": attributes(resourceAttributes)}},
		"scopeMetrics": {2, object, &message{"scope": {1, object, &scope}, "metrics": {2, object, &metric}, "schemaUrl": {num: 3}}},
	}}}
}()

// The numbers of enum values by name.
var temporalities = map[string]temporality{
	"AGGREGATION_TEMPORALITY_UNSPECIFIED": noTemporality, "AGGREGATION_TEMPORALITY_DELTA": delta, "AGGREGATION_TEMPORALITY_CUMULATIVE": cumulative,
}

// maxNesting is the maximum nesting of objects: an element of a list or map in an attribute takes three levels.
const maxNesting = 3*maxDepth + 10

// maxKeyBytes is more than the name of any member takes, even if all its characters are escaped.
const maxKeyBytes = 256

// transcoder converts JSON to protobuf.
type transcoder struct {
	in   tokens
	out  []byte
	take func(int64) error
	most int64
	paid int
}

// fromJSON converts a request to protobuf of at most most bytes. take is called for its memory.
func fromJSON(body []byte, most int64, take func(int64) error) ([]byte, error) {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if !json.Valid(body) { // It also limits the nesting of members that are skipped.
		return nil, syntaxError(body)
	}
	t := &transcoder{in: tokens{text: body}, take: take, most: most}
	err := t.object(request, t.in.next(), maxNesting)
	if e, ok := errors.AsType[*ingest.Error](err); ok {
		return nil, e
	}
	if err != nil {
		return nil, badJSON(int64(t.in.at), err)
	}
	return t.out, nil
}

// syntaxError says why a body is not valid JSON.
func syntaxError(body []byte) error {
	err, at := json.Unmarshal(body, new(struct{})), int64(0)
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		at = e.Offset
	}
	return badJSON(at, err)
}

func badJSON(at int64, err error) error {
	return &ingest.Error{Reason: ingest.BadMessage, Err: fmt.Errorf("JSON at byte %d: %w", at, err)}
}

// object converts the members of an object, whose first token has been read.
func (t *transcoder) object(m *message, first token, depth int) error {
	if first[0] != '{' {
		return fmt.Errorf("got %s, want an object", clip(first))
	}
	if depth == 0 {
		return errTree
	}
	for key := t.in.next(); key[0] != '}'; key = t.in.next() {
		f, ok := m.find(key)
		if !ok {
			t.in.skip()
		} else if err := t.member(f, depth); err != nil {
			return err
		}
	}
	return nil
}

// find returns the member with a key.
func (m message) find(key token) (f member, ok bool) {
	if len(key) > maxKeyBytes {
		return f, false
	}
	name, _ := key.scalar() // A short string is always valid.
	if f, ok = m[string(name)]; !ok && bytes.IndexByte(name, '_') >= 0 {
		f, ok = m[camel(string(name))]
	}
	return f, ok
}

// pay accounts for allocated memory.
func (t *transcoder) pay() error {
	if len(t.out) > int(t.most) {
		return ingest.Errorf(ingest.DecodedTooLarge, "the limit is %d bytes", t.most)
	}
	n := cap(t.out) - t.paid
	t.paid += n
	if n == 0 {
		return nil
	}
	return t.take(int64(n))
}

// camel converts a name with underscores, which is also valid in JSON, to lowerCamelCase.
func camel(name string) string {
	words := strings.Split(name, "_")
	for i, w := range words[1:] {
		if w != "" {
			words[i+1] = strings.ToUpper(w[:1]) + w[1:]
		}
	}
	return strings.Join(words, "")
}

// member converts a value, or each element of a list.
func (t *transcoder) member(f member, depth int) error {
	first := t.in.next()
	if first[0] == 'n' { // null
		return nil
	}
	if first[0] != '[' {
		return t.value(f, first, depth)
	}
	for first = t.in.next(); first[0] != ']'; first = t.in.next() {
		if err := t.value(f, first, depth); err != nil {
			return err
		}
	}
	return nil
}

// value converts one value, whose first token has been read, to a field.
func (t *transcoder) value(f member, first token, depth int) error {
	if f.value != object {
		text, err := first.scalar()
		if err != nil {
			return err
		}
		if err := t.scalar(f, string(text)); err != nil {
			return fmt.Errorf("%s is not a valid value here", clip(first))
		}
		return t.pay()
	}
	// The length is filled in when it is known; the space for it always suffices.
	t.out = append(protowire.AppendTag(t.out, f.num, protowire.BytesType), 0x80, 0x80, 0x80, 0x80, 0)
	from := len(t.out)
	if err := t.object(f.of, first, depth-1); err != nil {
		return err
	}
	n := len(t.out) - from
	for i := range 4 {
		t.out[from-5+i] |= byte(n>>(7*i)) & 0x7f
	}
	t.out[from-1] = byte(n >> 28)
	return t.pay()
}

func (t *transcoder) scalar(f member, text string) (err error) {
	var u uint64
	var b []byte
	wire := protowire.VarintType
	switch f.value {
	case textValue, base64Value, hexValue:
		wire, b = protowire.BytesType, []byte(text)
		if f.value == base64Value {
			b, err = base64.StdEncoding.DecodeString(text)
		} else if f.value == hexValue {
			b, err = hex.DecodeString(text)
		}
	case boolean:
		var yes bool
		if yes, err = strconv.ParseBool(text); yes {
			u = 1
		}
	case enum:
		if when, ok := temporalities[text]; ok {
			u = uint64(when)
			break
		}
		u, err = strconv.ParseUint(plainInteger(text), 10, 31)
	case varint:
		if u, err = strconv.ParseUint(plainInteger(text), 10, 64); err != nil {
			u, err = integer(text, 64)
		}
	case sint32:
		u, err = integer(text, 32)
		u = protowire.EncodeZigZag(int64(u))
	case fixed64:
		wire = protowire.Fixed64Type
		u, err = strconv.ParseUint(plainInteger(text), 10, 64)
	case sfixed64:
		wire = protowire.Fixed64Type
		u, err = integer(text, 64)
	case double:
		wire = protowire.Fixed64Type
		var v float64
		v, err = strconv.ParseFloat(text, 64)
		u = math.Float64bits(v)
	}
	if err != nil {
		return err
	}
	t.out = protowire.AppendTag(t.out, f.num, wire)
	switch wire {
	case protowire.BytesType:
		t.out = protowire.AppendBytes(t.out, b)
	case protowire.Fixed64Type:
		t.out = binary.LittleEndian.AppendUint64(t.out, u)
	default:
		t.out = protowire.AppendVarint(t.out, u)
	}
	return nil
}

// integer parses an integer and returns it as a 64-bit protobuf value.
func integer(text string, bits int) (uint64, error) {
	v, err := strconv.ParseInt(plainInteger(text), 10, bits)
	return uint64(v), err
}

// plainInteger rewrites a whole number with a fraction or an exponent, such as 1.0 or 1.7e18, as digits. Protobuf's JSON format
// allows both, and languages without an integer type write them. No precision is lost. Any other text is returned unchanged.
func plainInteger(text string) string {
	if !strings.ContainsAny(text, ".eE") {
		return text
	}
	mantissa, exponent := text, "0"
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		mantissa, exponent = text[:i], text[i+1:]
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	zeros, err := strconv.Atoi(exponent)
	const maxDigits = 20
	if err != nil || zeros > maxDigits+len(fraction) || zeros < -len(text) || strings.Trim(whole, "+-") == "" {
		return text
	}
	digits := whole + fraction
	for zeros -= len(fraction); zeros < 0; zeros++ {
		if digits == "0" || digits == "-0" {
			return "0"
		}
		var ok bool
		if digits, ok = strings.CutSuffix(digits, "0"); !ok {
			return text
		}
	}
	return digits + strings.Repeat("0", zeros)
}
