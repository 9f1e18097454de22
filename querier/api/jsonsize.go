package api

import (
	"encoding/json"
	"reflect"

	"github.com/prometheus/prometheus/model/labels"
)

// marshalCopies is the memory for a byte of JSON while it is encoded: a buffer that doubles, and its copy.
const marshalCopies = 3

// scalarBytes is the length of a number or a time, with its punctuation.
const scalarBytes = 24

var marshalerType = reflect.TypeFor[json.Marshaler]()

// jsonSize returns the approximate length of a value's JSON. It can be far above the memory of the value, whose parts may be
// shared.
func jsonSize(v reflect.Value) (n int64) {
	if !v.IsValid() {
		return 0
	}
	if v.CanInterface() && v.Type().Implements(marshalerType) {
		switch v := v.Interface().(type) {
		case labels.Labels:
			v.Range(func(l labels.Label) { n += stringSize(l.Name) + stringSize(l.Value) })
		case json.RawMessage:
			n = int64(len(v))
		}
		return n + scalarBytes
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return jsonSize(v.Elem())
	case reflect.String:
		return stringSize(v.String())
	case reflect.Struct:
		for i := range v.NumField() {
			// The fields of an embedded struct are encoded even if its type is not exported.
			if field := v.Field(i); field.CanInterface() || field.Kind() == reflect.Struct && v.Type().Field(i).Anonymous {
				n += scalarBytes/2 + jsonSize(field)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			n += jsonSize(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			n += jsonSize(it.Key()) + jsonSize(it.Value())
		}
	default:
		return scalarBytes / 2
	}
	return n
}

// stringSize returns the length of a string in JSON, with its quotes and a separator.
func stringSize(s string) int64 {
	n := len(s) + 3
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\' || c == '\n' || c >= 0x80:
			n++
		case c < ' ' || c == '<' || c == '>' || c == '&':
			n += len(`\u0000`) - 1
		}
	}
	return int64(n)
}
