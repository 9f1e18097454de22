package compare

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// maxPrinted is the number of unexplained findings that the text lists, and also that of unchecked ones, and of queries that need a change.
const maxPrinted = 100

// Printer receives the findings as they are made.
type Printer interface {
	Begin(Header) error
	Print(Finding) error
	End(Summary) error
}

// NewJSONPrinter returns a Printer that writes one JSON object with all findings.
func NewJSONPrinter(w io.Writer) Printer { return &jsonPrinter{w: w} }

type jsonPrinter struct {
	w         io.Writer
	separator string
}

func (p *jsonPrinter) Begin(h Header) error { return p.write(`{"compared": `, h, ",\n\"findings\": [") }
func (p *jsonPrinter) End(s Summary) error  { return p.write("\n],\n\"summary\": ", s, "}\n") }

func (p *jsonPrinter) Print(f Finding) error {
	err := p.write(p.separator+"\n", f, "")
	p.separator = ","
	return err
}

func (p *jsonPrinter) write(before string, value any, after string) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // Queries are full of < and >.
	if err := encoder.Encode(value); err != nil {
		return err
	}
	_, err := io.WriteString(p.w, before+strings.TrimSpace(text.String())+after)
	return err
}

// NewTextPrinter returns a Printer for people. It lists problems as they are found, and summarizes expected differences at the end.
func NewTextPrinter(w io.Writer) Printer {
	return &textPrinter{w: w, printed: map[Status]int{}, expected: map[Reason]*expectedGroup{}}
}

type textPrinter struct {
	w        io.Writer
	printed  map[Status]int
	expected map[Reason]*expectedGroup
}

// expectedGroup is the findings with one reason.
type expectedGroup struct {
	metricDays, queries int64
	first               Finding
}

func (p *textPrinter) Begin(h Header) error {
	return p.write(fmt.Sprintf("Comparing Barograph at %s with the source at %s", h.Barograph, h.Source),
		fmt.Sprintf("from %s to %s.", h.Start.Format(time.RFC3339Nano), h.End.Format(time.RFC3339Nano)))
}

func (p *textPrinter) Print(f Finding) error {
	if f.Status == Expected {
		p.collect(f)
		if f.Detail == "" { // A detail asks the user to change something.
			return nil
		}
	}
	p.printed[f.Status]++
	if p.printed[f.Status] > maxPrinted {
		return nil
	}

	heading := map[Status]string{Unexplained: "DIFFERENT", Unchecked: "NOT CHECKED", Expected: "NOTE"}[f.Status]
	lines := []string{"", strings.TrimSpace(heading + "  " + subject(f))}
	if f.Query != "" {
		lines = append(lines, "  query: "+f.Query)
	}
	if f.Status == Unexplained && f.Metric != "" {
		lines = append(lines, fmt.Sprintf("  the source has %s; Barograph has %s", f.Source, f.Barograph))
	}
	if f.Detail != "" {
		lines = append(lines, "  "+f.Detail)
	}
	for _, example := range f.Examples {
		lines = append(lines, "  "+example)
	}
	if more := f.Series - int64(len(f.Examples)); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more series", more))
	}
	for _, advice := range f.Advice {
		lines = append(lines, "  advice: "+advice)
	}
	return p.write(lines...)
}

func (p *textPrinter) collect(f Finding) {
	if p.expected[f.Reason] == nil {
		p.expected[f.Reason] = &expectedGroup{first: f}
	}
	if f.Query != "" {
		p.expected[f.Reason].queries++
	} else {
		p.expected[f.Reason].metricDays++
	}
}

func (p *textPrinter) End(s Summary) error {
	var lines []string
	if max(p.printed[Unexplained], p.printed[Unchecked], p.printed[Expected]) > maxPrinted {
		lines = append(lines, "", fmt.Sprintf("Only the first %d findings of each kind are shown. Use --format=json to see all.", maxPrinted))
	}
	if len(p.expected) > 0 {
		lines = append(lines, "", "Expected differences:")
	}
	for _, reason := range slices.Sorted(maps.Keys(p.expected)) {
		lines = append(lines, fmt.Sprintf("  %s: %s", reason, explanations[reason]), "    "+p.expected[reason].String())
	}

	lines = append(lines, "",
		fmt.Sprintf("Source:    %d samples, up to %d series a day", s.Source.Samples, s.Source.Series),
		fmt.Sprintf("Barograph: %d samples, up to %d series a day", s.Barograph.Samples, s.Barograph.Series))
	if s.Queries > 0 {
		lines = append(lines, fmt.Sprintf("Queries:   %d", s.Queries))
	}
	if s.Recent && s.Unexplained > 0 {
		lines = append(lines, "The time range includes the last few minutes, whose samples may still be on their way. Compare them again later.")
	}

	problems := counted(s.Unexplained, "unexplained difference", "unexplained differences")
	if s.Unchecked > 0 {
		problems += fmt.Sprintf(", and %d not checked", s.Unchecked)
	}
	switch {
	case s.Agree:
		lines = append(lines, "OK: no unexplained differences.")
	case s.Error != "":
		lines = append(lines, "FAILED: the comparison is incomplete. It has found "+problems+".")
	default:
		lines = append(lines, "FAILED: "+problems+".")
	}
	return p.write(lines...)
}

// write prints lines. Control characters are escaped, so that names and errors cannot forge lines of their own.
func (p *textPrinter) write(lines ...string) error {
	var text strings.Builder
	for _, line := range lines {
		for _, r := range line {
			if unicode.IsControl(r) {
				text.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
			} else {
				text.WriteRune(r)
			}
		}
		text.WriteByte('\n')
	}
	_, err := io.WriteString(p.w, text.String())
	return err
}

// subject says what a finding is about.
func subject(f Finding) string {
	switch {
	case f.Metric != "":
		return metricText(f.Metric) + " on " + f.Day
	case !f.Time.IsZero():
		return f.Where + " at " + f.Time.Format(time.RFC3339Nano)
	}
	return f.Where + f.Day
}

func (g *expectedGroup) String() string {
	var amounts []string
	if g.metricDays > 0 {
		amounts = append(amounts, counted(g.metricDays, "day of a metric", "days of metrics"))
	}
	if g.queries > 0 {
		amounts = append(amounts, counted(g.queries, "query", "queries"))
	}
	return strings.Join(amounts, " and ") + ", such as " + subject(g.first)
}

// String returns the amounts in words.
func (c Count) String() string {
	return fmt.Sprintf("%d series with %s", c.Series, counted(c.Samples, "sample", "samples"))
}

func counted(n int64, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %s", n, plural)
}
