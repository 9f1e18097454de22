package cli

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode/utf16"

	"github.com/prometheus/common/model"
)

// AlignColumns returns a writer of a table whose cells are separated by tabs. The caller flushes it.
func AlignColumns(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

// PrintResult prints the result of a query in the format "table", CSVFormat or RawCSVFormat.
func PrintResult(w io.Writer, v model.Value, format string) error {
	rows, err := table(v)
	if err != nil {
		return err
	}
	if len(rows) == 1 && format == "table" {
		_, err := fmt.Fprintln(w, "The result is empty.")
		return err
	}
	switch format {
	case CSVFormat:
		protectTexts(rows, v.Type() == model.ValString)
		return printCSV(w, rows)
	case RawCSVFormat:
		return printCSV(w, rows)
	}

	tw := AlignColumns(w)
	for i, row := range rows {
		if i == 0 {
			for j := range row {
				row[j] = strings.ToUpper(row[j])
			}
		}
		for j := range row {
			row[j] = Escape(row[j])
		}
		fmt.Fprintln(tw, strings.TrimRight(strings.Join(row, "\t"), "\t"))
	}
	return tw.Flush()
}

// table returns a header and a row for each sample: labels, time and value.
func table(v model.Value) ([][]string, error) {
	switch v := v.(type) {
	case *model.Scalar:
		return [][]string{{"time", "value"}, {ExactTime(int64(v.Timestamp)), v.Value.String()}}, nil
	case *model.String:
		return [][]string{{"time", "value"}, {ExactTime(int64(v.Timestamp)), v.Value}}, nil
	case model.Vector:
		t := newTable(len(v), func(i int) model.Metric { return v[i].Metric })
		for _, s := range v {
			t.add(s.Metric, s.Timestamp, sampleText(s.Value, s.Histogram))
		}
		return t.rows, nil
	case model.Matrix:
		t := newTable(len(v), func(i int) model.Metric { return v[i].Metric })
		for _, s := range v {
			for _, p := range s.Values {
				t.add(s.Metric, p.Timestamp, p.Value.String())
			}
			for _, p := range s.Histograms {
				t.add(s.Metric, p.Timestamp, p.Histogram.String())
			}
		}
		return t.rows, nil
	}
	return nil, fmt.Errorf("print answer: unknown type %q", v.Type())
}

func sampleText(v model.SampleValue, h *model.SampleHistogram) string {
	if h != nil {
		return h.String()
	}
	return v.String()
}

// tableRows collects rows, with a column for each label that occurs.
type tableRows struct {
	names []model.LabelName
	rows  [][]string
}

func newTable(n int, metric func(int) model.Metric) *tableRows {
	t := &tableRows{}
	seen := map[model.LabelName]bool{}
	for i := range n {
		for name := range metric(i) {
			if !seen[name] {
				seen[name] = true
				t.names = append(t.names, name)
			}
		}
	}
	slices.Sort(t.names)
	header := make([]string, 0, len(t.names)+2)
	for _, name := range t.names {
		if name == model.MetricNameLabel {
			name = "metric"
		}
		header = append(header, string(name))
	}
	t.rows = append(t.rows, append(header, "time", "value"))
	return t
}

func (t *tableRows) add(m model.Metric, at model.Time, value string) {
	row := make([]string, 0, len(t.names)+2)
	for _, name := range t.names {
		row = append(row, string(m[name]))
	}
	t.rows = append(t.rows, append(row, ExactTime(int64(at)), value))
}

// The formats of a query's result that are CSV.
const (
	CSVFormat    = "csv"
	RawCSVFormat = "csv-raw"
)

// printCSV prints the rows as they are.
func printCSV(w io.Writer, rows [][]string) error {
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return err
	}
	return WriteData(w, text.Bytes())
}

// protectTexts changes the cells of a table so that a spreadsheet shows its texts as they are. Times and finite values stay, unless
// the value is a string.
func protectTexts(rows [][]string, valueIsString bool) {
	for i, row := range rows {
		timeColumn, valueColumn := len(row)-2, len(row)-1
		for j, cell := range row {
			isText := i == 0 || j < timeColumn || j == valueColumn && (valueIsString || !isFinite(cell))
			if isText {
				row[j] = textCell(cell)
			}
		}
	}
}

func isFinite(text string) bool {
	v, err := strconv.ParseFloat(text, 64)
	return err == nil && !math.IsInf(v, 0) && !math.IsNaN(v)
}

// mistakable matches the texts that a spreadsheet could take for something else, even if they are quoted. The web UI has the same
// rules in web/page/src/query/csv.ts.
var mistakable = regexp.MustCompile(`(?i)` + strings.Join([]string{
	`^[^\p{L}_/{]`, // Numbers, dates, times, formulas, and what has white space before it.
	`^(true|false)\s*$`,
	`^(jan|feb|m[aä]r|apr|ma[iy]|ju[nl]|aug|sep|o[ck]t|nov|de[cz])(r?uary?|ch|z|il|[eiy]|ust|t|t?ember|ober)?[\s.,/-]*\d[\d\s.,:/-]*([ap]m)?$`,
	`[` + separators + `]`,
}, "|"))

const (
	// separators begin a new cell, which could be a formula, in a spreadsheet that does not split at commas.
	separators = ";\t\r\n"
	// maxFormula is Excel's limit, in UTF-16 code units. A string within a formula may have 255.
	maxFormula = 8192
)

var (
	formulaPiece = regexp.MustCompile(`[` + separators + `]|[^` + separators + `]{1,120}`)
	separator    = regexp.MustCompile(`[` + separators + `]`)
)

// textCell returns a cell that a spreadsheet shows as this text. If necessary, that is a formula that returns it, such as ="007".
func textCell(text string) string {
	if !mistakable.MatchString(text) {
		return text
	}

	var pieces []string
	for _, piece := range formulaPiece.FindAllString(text, -1) {
		if strings.ContainsAny(piece, separators) {
			pieces = append(pieces, fmt.Sprintf("CHAR(%d)", piece[0]))
		} else {
			pieces = append(pieces, `"`+strings.ReplaceAll(piece, `"`, `""`)+`"`)
		}
	}
	if formula := "=" + strings.Join(pieces, "&"); len(utf16.Encode([]rune(formula))) <= maxFormula {
		return formula
	}
	return "'" + separator.ReplaceAllString(text, "$0'")
}
