package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
)

// The formats of a query's result that are CSV.
const (
	csvFormat    = "csv"
	rawCSVFormat = "csv-raw"
)

// printCSV prints the rows as they are.
func printCSV(w io.Writer, rows [][]string) error {
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return err
	}
	return writeData(w, text.Bytes())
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
