package reuse

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
)

// Text prints a value with all that it points to. It prints floats with their bits and errors as their messages, and does not
// distinguish a nil slice from an empty one. A subject can use it to capture memory that is about to be reused.
func Text(v any) string {
	var b strings.Builder
	write(&b, reflect.ValueOf(v))
	return b.String()
}

func write(b *strings.Builder, v reflect.Value) {
	if v.IsValid() && v.CanInterface() {
		if err, ok := reflect.TypeAssert[error](v); ok {
			b.WriteString(err.Error())
			return
		}
	}

	switch v.Kind() {
	case reflect.Invalid:
		b.WriteString("nil")
	case reflect.Pointer, reflect.Interface:
		write(b, v.Elem())
	case reflect.Float64:
		fmt.Fprintf(b, "%g/%x", v.Float(), math.Float64bits(v.Float()))
	case reflect.Struct:
		b.WriteByte('{')
		for field, value := range v.Fields() {
			b.WriteString(field.Name + ":")
			write(b, value)
			b.WriteByte(' ')
		}
		b.WriteString("}\n")
	case reflect.Slice:
		writeSlice(b, v)
	case reflect.Map:
		writeMap(b, v)
	default:
		fmt.Fprint(b, v)
	}
}

func writeSlice(b *strings.Builder, v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		fmt.Fprintf(b, "%q", v.Bytes())
		return
	}

	b.WriteByte('[')
	for i := range v.Len() {
		write(b, v.Index(i))
		b.WriteByte(' ')
	}
	b.WriteByte(']')
}

func writeMap(b *strings.Builder, v reflect.Value) {
	var entries []string
	for key, value := range v.Seq2() {
		var entry strings.Builder
		write(&entry, key)
		entry.WriteByte(':')
		write(&entry, value)
		entries = append(entries, entry.String())
	}
	slices.Sort(entries)
	fmt.Fprint(b, entries)
}
