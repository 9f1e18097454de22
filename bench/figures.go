package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// figureTable has a row for each figure, and a column for each binary.
type figureTable struct {
	columns []string
	rows    []figureRow
}

type figureRow struct {
	name, goal string
	cells      map[string]string // by column
}

func (t *figureTable) set(row, goal, column, text string) {
	i := slices.IndexFunc(t.rows, func(r figureRow) bool { return r.name == row })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, figureRow{row, goal, map[string]string{}})
	}
	t.rows[i].cells[column] = text
}

func (t *figureTable) print(out io.Writer) {
	fmt.Fprintf(out, "| | %s | target |\n| --- |%s --- |\n", strings.Join(t.columns, " | "), strings.Repeat(" ---: |", len(t.columns)))
	for _, r := range t.rows {
		fmt.Fprintf(out, "| %s |", r.name)
		for _, column := range t.columns {
			fmt.Fprintf(out, " %s |", r.cells[column])
		}
		fmt.Fprintf(out, " %s |\n", r.goal)
	}
}
