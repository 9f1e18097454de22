package alert

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"text/template"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// escapeGrowth is the most bytes that escaping or quoting makes of one.
	escapeGrowth = 6
	// maxPadding is the most that a verb of printf adds to a value: a width, a precision, and the digits of a large float.
	maxPadding = 2400
	// maxRegexWork limits the instructions of a regular expression times the bytes that it may read, since matching can't be
	// interrupted. It takes a few seconds at worst.
	maxRegexWork = 1 << 29
)

// funcs returns the functions that guarded templates call, and limited versions of those whose cost is not proportional to a
// single argument.
func (m *meter) funcs() map[string]any {
	return map[string]any{
		enterFunc: m.enter, leaveFunc: m.leave, stepFunc: m.step, valueFunc: m.value, outputFunc: m.output,

		"print":    m.joining(1, fmt.Sprint),
		"println":  m.joining(1, fmt.Sprintln),
		"html":     m.joining(escapeGrowth, template.HTMLEscaper),
		"js":       m.joining(escapeGrowth, template.JSEscaper),
		"urlquery": m.joining(escapeGrowth, template.URLQueryEscaper),
		"printf":   m.printf, "args": m.args, "match": m.match, "reReplaceAll": m.reReplaceAll,
	}
}

// joining limits a function whose result is at most growth times as long as all its arguments.
func (m *meter) joining(growth int, f func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		return m.build(growth*m.measure(args).bytes, func() string { return f(args...) })
	}
}

// wide matches a width or precision of four or more digits, or one given as an argument.
var wide = regexp.MustCompile(`%[^a-zA-Z%]*([0-9]{4}|\*)`)

func (m *meter) printf(format string, args ...any) (string, error) {
	if wide.MatchString(format) {
		return "", fmt.Errorf("the format %.40q has a width or precision of more than three digits", format)
	}
	all, verbs := m.measure(args), strings.Count(format, "%")
	most := escapeGrowth*all.bytes + maxPadding*all.leaves
	if indexed.MatchString(format) { // Each verb may print any argument.
		largest := 0
		for i := 0; i < len(args) && all.bytes <= callGrowth*m.limits.Bytes; i++ {
			e := m.measure(args[i])
			largest = max(largest, escapeGrowth*e.bytes+maxPadding*e.leaves)
		}
		most += verbs * largest
	}
	return m.build(len(format)+leafBytes*verbs+most, func() string { return fmt.Sprintf(format, args...) })
}

// indexed matches a verb with the index of its argument.
var indexed = regexp.MustCompile(`%[^a-zA-Z%]*\[`)

// args limits how long its result is when printed, since even errors print values.
func (m *meter) args(args ...any) (map[string]any, error) {
	if m.measure(args).bytes > callGrowth*m.limits.Bytes {
		return nil, fmt.Errorf("the arguments have more than %d bytes", callGrowth*m.limits.Bytes)
	}
	if err := m.keep(sampleBytes + labelBytes*len(args)); err != nil {
		return nil, err
	}
	named := make(map[string]any, len(args))
	for i, a := range args {
		named["arg"+strconv.Itoa(i)] = a
	}
	return named, nil
}

// compile compiles a regular expression within the limits of queries, and takes the memory for matching it. It returns how
// many searches of a text are within maxRegexWork, which is at least one.
func (m *meter) compile(pattern, text string) (re *regexp.Regexp, searches int, err error) {
	budget := series.RegexBudget{Limits: m.limits.Regex}
	if err := budget.Spend(pattern); err != nil {
		return nil, 0, err
	}
	if re, err = regexp.Compile(pattern); err != nil {
		return nil, 0, err
	}
	// Each instruction may have a thread with the positions of all groups, of which eight cost as much as the instruction.
	bytes := int(budget.Bytes()) * (1 + re.NumSubexp()/8)
	searches = maxRegexWork / (bytes/series.InstructionBytes + 1) / (len(text) + 1)
	if searches == 0 || bytes > totalGrowth*m.limits.Bytes {
		return nil, 0, tooComplex(pattern, text)
	}
	return re, searches, m.take(bytes)
}

func tooComplex(pattern, text string) error {
	return fmt.Errorf("the regular expression %.64q is too complex for a text of %d bytes", pattern, len(text))
}

func (m *meter) match(pattern, text string) (bool, error) {
	defer m.memory.ShrinkTo(m.memory.Held())
	re, _, err := m.compile(pattern, text)
	return err == nil && re.MatchString(text), err
}

func (m *meter) reReplaceAll(pattern, repl, text string) (string, error) {
	defer m.memory.ShrinkTo(m.memory.Held())
	re, searches, err := m.compile(pattern, text)
	if err != nil {
		return "", err
	}
	matches := len(text) + 1
	if matches > searches || matches*len(repl) > m.limits.Bytes { // It is worth counting them.
		if matches = len(re.FindAllStringIndex(text, searches+1)); matches > searches {
			return "", tooComplex(pattern, text)
		}
	}
	// Matches do not overlap, so each reference to a group adds at most the whole text.
	most := matches*len(repl) + (1+strings.Count(repl, "$"))*len(text)
	return m.build(most, func() string { return re.ReplaceAllString(text, repl) })
}
