package alert

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/prometheus/prometheus/promql"
)

const (
	// maxStackBytes allows for about 1,000 levels of blocks, parentheses and calls of templates.
	maxStackBytes = 1000 * levelBytes
	// One function may need callGrowth times TemplateLimits.Bytes by its estimate, which is pessimistic. The results of all
	// functions of a template may add up to totalGrowth times as much.
	callGrowth, totalGrowth = 8, 16
	// sampleBytes and labelBytes are the memory for a sample in the result of a query, and for an entry in its map of labels.
	sampleBytes, labelBytes = 400, 80
)

var (
	errTimeout = errors.New("the template timed out")
	errNesting = errors.New("the template is nested too deeply")
	errCompact = errors.New("templates can't call the method Compact")
)

// meter counts what the expansion of one template does, and stops it at the limits.
//
// No string that a template can reach is longer than TemplateLimits.Bytes. That limits all functions and methods whose result
// is proportional to one argument. The others are replaced by versions that estimate their result first; see funcs.
type meter struct {
	limits TemplateLimits
	done   <-chan struct{}
	memory *Memory

	steps, stack, printed, built int
	// refused is the error of memory, which is not the fault of the template alone.
	refused error
}

func (m *meter) take(n int) error {
	select {
	case <-m.done:
		return errTimeout
	default:
	}
	err := m.memory.Take(int64(n))
	if err != nil {
		m.refused = err
	}
	return err
}

// enter begins a call of a template that needs so much stack, and has so much literal text.
func (m *meter) enter(stack, literal int) (string, error) {
	if m.stack += stack; m.stack > maxStackBytes {
		return "", errNesting
	}
	return m.step(literal)
}

func (m *meter) leave(stack int) string {
	m.stack -= stack
	return ""
}

func (m *meter) step(literal int) (string, error) {
	if m.steps++; m.steps > m.limits.Steps+1 { // The first is the main template.
		return "", fmt.Errorf("the template takes more than %d steps", m.limits.Steps)
	}
	return "", m.print(literal)
}

func (m *meter) tooLong() error {
	return fmt.Errorf("the template returns more than %d bytes", m.limits.Bytes)
}

func (m *meter) print(bytes int) error {
	if m.printed += bytes; m.printed > m.limits.Bytes {
		return m.tooLong()
	}
	return m.take(bytes)
}

// output counts a value that is about to be printed.
func (m *meter) output(v any) (any, error) {
	if s, ok := v.(string); ok {
		return v, m.print(len(s))
	}
	if m.measure(v).bytes > m.limits.Bytes {
		return nil, m.tooLong()
	}
	return v, m.print(len(fmt.Sprint(v)))
}

// value counts the result of a function or a method.
func (m *meter) value(v any) (any, error) {
	n := 0
	if r := reflect.ValueOf(v); r.Kind() == reflect.String || r.Kind() == reflect.Slice && r.Type().Elem().Kind() == reflect.Uint8 {
		n = r.Len()
	}
	if n > m.limits.Bytes {
		return nil, m.tooLong()
	}
	return v, m.keep(n)
}

// keep counts bytes that the template may hold until it ends.
func (m *meter) keep(n int) error {
	if m.built += n; m.built > totalGrowth*m.limits.Bytes {
		return fmt.Errorf("the functions of the template return more than %d bytes in all", totalGrowth*m.limits.Bytes)
	}
	return m.take(n)
}

// admit counts samples that a template is about to get.
func (m *meter) admit(samples ...promql.Sample) error {
	total := 0
	for i := range samples {
		n := int(samples[i].Metric.ByteSize())
		if n > m.limits.Bytes {
			return fmt.Errorf("the labels of a series have more than %d bytes", m.limits.Bytes)
		}
		if total += n + sampleBytes + labelBytes*samples[i].Metric.Len(); samples[i].H != nil {
			total += samples[i].H.Size()
		}
	}
	return m.take(total)
}

// build calls a function whose result has at most so many bytes, if that is within the limits.
func (m *meter) build(most int, f func() string) (string, error) {
	if most > callGrowth*m.limits.Bytes {
		return "", m.tooLong()
	}
	defer m.memory.ShrinkTo(m.memory.Held())
	if err := m.take(2 * most); err != nil { // A buffer, and its copy.
		return "", err
	}
	return f(), nil
}

// extent is the approximate size of a value when it is printed, and the number of strings and numbers in it.
type extent struct{ bytes, leaves int }

const (
	// leafBytes is the length of a printed number, and covers the punctuation around other values.
	leafBytes = 24
	// maxValueDepth limits values that contain each other, which are printed recursively.
	maxValueDepth = 200
)

// measure returns the extent of a value. It stops early at a size that is beyond all limits: values can share their parts, so
// that their text is exponentially larger than their memory.
func (m *meter) measure(v any) (e extent) {
	e.add(reflect.ValueOf(v), 0, callGrowth*m.limits.Bytes)
	return e
}

func (e *extent) add(v reflect.Value, depth, limit int) {
	if depth > maxValueDepth {
		e.bytes += limit
	}
	if e.bytes += leafBytes; e.bytes > limit {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		e.add(v.Elem(), depth+1, limit)
	case reflect.Struct:
		for _, field := range v.Fields() {
			e.add(field, depth+1, limit)
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && e.bytes <= limit; i++ {
			e.add(v.Index(i), depth+1, limit)
		}
	case reflect.Map:
		for it := v.MapRange(); e.bytes <= limit && it.Next(); {
			e.add(it.Key(), depth+1, limit)
			e.add(it.Value(), depth+1, limit)
		}
	case reflect.String:
		e.bytes += v.Len()
		fallthrough
	default:
		e.leaves++
	}
}
