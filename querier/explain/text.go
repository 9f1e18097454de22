package explain

import (
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
)

// String prints the explanation as in the package's example.
func (x *Explanation) String() string {
	var b strings.Builder
	head(&b, x.Query, x.Start, x.End, x.Step)
	fmt.Fprintf(&b, "\nanswered by %s in %s, of which %s in the queue\n", line(x.Node), x.Took, x.Waited)
	if x.NoPushDown {
		b.WriteString(noPushDown)
	}
	printNarrowings(&b, x.Narrowed)
	printSlices(&b, x.Slices, "largest")
	b.WriteByte('\n')
	if x.Tree != nil {
		table(&b, func(row func(...any)) { x.Tree.print(row, 0) })
	}
	for _, r := range x.Reads {
		r.print(&b)
	}
	if x.MoreReads+x.MoreAsks > 0 {
		fmt.Fprintf(&b, "\n%d more reads and %d more requests to nodes are not listed\n", x.MoreReads, x.MoreAsks)
	}
	if len(x.Nodes) == 0 {
		return b.String()
	}
	b.WriteByte('\n')
	table(&b, func(row func(...any)) {
		row("node", "zone", "asked", "hedges", "instead", "failed", "series", "samples", "read", "sent", "took", "waited", "worked")
		for _, n := range x.Nodes {
			w := n.Work
			row(line(n.Name), line(n.Zone), n.Asked, n.Hedges, n.Instead, n.Failed, w.Series, w.Samples, bytesText(w.Read),
				bytesText(w.Sent), n.Took, w.Waited, w.Worked)
		}
	})
	return b.String()
}

const noPushDown = "push-down is off: series are fetched in place of partial results\n"

// head prints the query and its times.
func head(b *strings.Builder, query string, start, end Time, step Seconds) {
	fmt.Fprintf(b, "%s at %s", line(query), start)
	if step > 0 {
		fmt.Fprintf(b, " to %s, step %s", end, step)
	}
}

// operatorsText returns the note that lists the operators of an expression, if it has any.
func operatorsText(operators []string) []string {
	if len(operators) == 0 {
		return nil
	}
	return []string{clip(strings.Join(operators, " | "))}
}

func readsText(list []int) string {
	numbers := make([]string, len(list))
	for i, n := range list {
		numbers[i] = strconv.Itoa(n)
	}
	return "read " + strings.Join(numbers, ", ")
}

func (x *Expr) print(row func(...any), depth int) {
	notes := operatorsText(x.Operators)
	if x.Left {
		notes = append(notes, "columns could not evaluate it")
	}
	if len(x.Reads) > 0 {
		notes = append(notes, readsText(x.Reads))
	}
	if x.Took > 0 {
		notes = append(notes, x.Took.String())
	}
	row(x.By, strings.Repeat("  ", depth)+line(x.Text), strings.Join(notes, ", "))
	for _, inner := range x.Inner {
		inner.print(row, depth+1)
	}
}

func (r *Read) print(b *strings.Builder) {
	fmt.Fprintf(b, "\nread %d: %s of %s from %s to %s", r.Number, r.What, line(r.Selector), r.Start, r.End)
	if r.Epoch > 0 { // A node without a cluster has no epoch.
		fmt.Fprintf(b, " at epoch %d", r.Epoch)
	}
	switch {
	case r.Unused:
		fmt.Fprintf(b, ", discarded: %s", line(r.Error))
	case r.Error != "":
		fmt.Fprintf(b, ", failed: %s", line(r.Error))
	}
	b.WriteByte('\n')
	within := func(shards string, start, end Time) string {
		if start != r.Start || end != r.End {
			return fmt.Sprintf("shards %s from %s to %s", shards, start, end)
		}
		return "shards " + shards
	}
	table(b, func(row func(...any)) {
		for _, p := range r.Parts {
			merged := ""
			if p.Merged {
				merged = ", merged"
			}
			row("  "+line(p.Node), within(p.Shards, p.Start, p.End)+merged)
			for _, s := range p.Sources {
				row("    from "+line(s.Node), within(s.Shards, s.Start, s.End))
			}
			for _, k := range p.Asks {
				k.print(row, p, within)
			}
		}
	})
	for _, m := range r.Missing {
		fmt.Fprintf(b, "  missing: %s: %s\n", within(m.Shards, m.Start, m.End), line(m.Why))
	}
	if len(r.Parts)+len(r.Missing) == 0 {
		b.WriteString("  nothing to read\n")
	}
}

// print leaves out the node and the shards if they are the part's.
func (k *Ask) print(row func(...any), p *Part, within func(string, Time, Time) string) {
	who := "    " + line(k.Node)
	if k.Kind != Planned {
		who += ", " + string(k.Kind)
	}
	if k.Shards != p.Shards || k.Start != p.Start || k.End != p.End {
		who += ", " + within(k.Shards, k.Start, k.End)
	}
	switch {
	case k.Result == Failed:
		row(who, fmt.Sprintf("failed after %s: %s", k.Took, line(k.Error)))
	case k.Result == Discarded && k.Work == Work{}:
		row(who, fmt.Sprintf("%s after %s", k.Result, k.Took))
	default:
		w, done := k.Work, ""
		if k.Took > k.First {
			done = fmt.Sprintf(", done after %s", k.Took)
		}
		row(who, fmt.Sprintf("%s after %s%s: %d series, %d samples, %s read, %s sent; waited %s, worked %s",
			k.Result, k.First, done, w.Series, w.Samples, bytesText(w.Read), bytesText(w.Sent), w.Waited, w.Worked))
	}
}

// table aligns columns.
func table(b *strings.Builder, rows func(row func(cells ...any))) {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	rows(func(cells ...any) {
		parts := make([]string, len(cells))
		for i, c := range cells {
			parts[i] = fmt.Sprint(c)
		}
		fmt.Fprintln(w, strings.Join(parts, "\t"))
	})
	_ = w.Flush()
	for row := range strings.Lines(text.String()) {
		b.WriteString(strings.TrimRight(row, " \n") + "\n")
	}
}

// line removes control characters from text of other nodes and users, so that it stays on one line and can't change the
// terminal.
func line(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, text)
}
