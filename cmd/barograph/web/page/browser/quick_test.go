package browser

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/tracing"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

// These tests measure the CPU time that the page and its node take, on a node that does nothing else. Tests share their
// machine, so wall time says little. They do not run beside other tests of the browser, whose tabs would evict theirs from
// the processor's caches, and be traced with it.

// A browser that has never loaded the page shows the first graph without a noticeable wait. Other processes may delay
// it, so with -budgets the best of three attempts counts.
func TestFirstGraph(t *testing.T) {
	n := newNode(t, "")
	first := budget{"the first graph", 500 * time.Millisecond}
	now := time.Now()
	var b strings.Builder
	for at := now.Add(-time.Hour); !at.After(now); at = at.Add(tick) {
		load(&b, at)
	}
	n.write(b.String())
	best := time.Duration(1<<63 - 1)
	for try := 0; try == 0 || try < 3 && first.exceeded(best); try++ {
		w := newTab(t, desk)
		w.measure()
		before, began := n.worked(), time.Now()
		w.openUntil(n.url+"/query?g0.expr=load", "document.querySelector('canvas')")
		answered, shown := n.worked()-before, w.busy()
		t.Logf("the first graph took %s: the node worked %s, the page %.0f ms", time.Since(began), answered, shown)
		best = min(best, answered+millis(shown))
		require.Equal(t, "true", w.eval("document.querySelector('.graph-plot').ariaLabel.startsWith('Graph of')"))
	}
	first.report(t, best)
}

// A query for far too many series soon ends in a graph, and the page stays usable.
func TestGraphOfManySeries(t *testing.T) {
	const series, steps = 10000, 240
	n := newNode(t, "")
	end := time.Now().Truncate(time.Minute)
	times := make([]string, steps+1)
	for s := range times {
		times[s] = fmt.Sprintf(" %d\n", end.Add(time.Duration(s-steps)*tick).UnixMilli())
	}
	for from := 0; from < series; from += 1000 {
		var b strings.Builder
		for i := from; i < from+1000; i++ {
			name := fmt.Sprintf("temperature{instance=\"%d\"} ", i)
			for s, at := range times {
				b.WriteString(name + strconv.Itoa(i+(i*7+s*s)%500) + at)
			}
		}
		n.write(b.String())
	}
	w := newTab(t, desk)
	before := n.worked()
	opened := w.trace(func() {
		w.openUntil(graphLink(n, "temperature", end, ""), "document.querySelector('.graph canvas')")
	})
	answered := n.worked() - before
	require.Equal(t, "Graph of 500 series", w.eval("document.querySelector('.graph-plot').ariaLabel"))
	w.shows("500 of 10000 series")
	x, y := w.onGraph(0.5, 0.5)
	moved := w.trace(func() {
		for i := range 10 {
			w.point(x+float64(i)*10, y)
		}
		w.until("document.querySelector('.graph-pointed')")
	})
	w.picture("graph-many")
	require.NotZero(t, opened.longest)
	budget{"the graph", 1500 * time.Millisecond}.report(t, answered+opened.all)
	budget{"the longest task", 300 * time.Millisecond}.report(t, opened.longest)
	budget{"following the pointer", 100 * time.Millisecond}.report(t, moved.longest)
}

// With 20,000 names the page appears soon, and keeps up with typing.
func TestManyMetrics(t *testing.T) {
	n := newNode(t, "")
	var b strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&b, "# HELP service%d_component%d_%d_total Things number %d that were done.\n# TYPE service%d_component%d_%d_total counter\nservice%d_component%d_%d_total 1\n",
			i%300, i%70, i, i, i%300, i%70, i, i%300, i%70, i)
	}
	n.write(b.String())
	w := newTab(t, desk)
	w.hold()
	before := n.worked()
	// The names, their series and their help are three responses, which arrive in any order.
	w.openUntil(n.url+"/explore", "[3, 4].every((i) => document.querySelector('tbody tr')?.cells[i].textContent)")
	answered, shown := n.worked()-before, w.busy()
	w.eval("release()")
	w.search("")
	var times []float64
	for _, text := range []string{"servcie29 compnent7", "number 123"} {
		w.eval("document.activeElement.select()")
		for _, key := range text {
			times = append(times, w.cost(string(key)))
		}
	}
	w.until("document.querySelector('tbody tr').innerText.includes('123')")
	budget{"the node's responses", time.Second}.report(t, answered)
	listBudget.report(t, millis(shown))
	keyBudget.report(t, millis(slices.Max(times)))
}

// worked returns the CPU time that the node has used.
func (n *node) worked() time.Duration {
	n.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.cmd.Process.Pid))
	require.NoError(n.t, err)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	var ticks int
	for _, f := range fields[11:13] { // user and system time
		v, err := strconv.Atoi(f)
		require.NoError(n.t, err)
		ticks += v
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// work is the CPU time of a page's tasks.
type work struct{ all, longest time.Duration }

// trace measures the work of the page during do. The browser has a single trace for all its pages, so the page marks
// itself in it.
func (w *tab) trace(do func()) work {
	w.t.Helper()
	const mark = "this page is measured"
	type thread struct{ Pid, Tid int }
	var page thread
	works := map[thread]work{}
	ctx, stop := context.WithCancel(w.ctx)
	defer stop()
	var wrong error
	over := make(chan struct{})
	require.NoError(w.t, chromedp.Listen(ctx, func(e any) {
		switch e := e.(type) {
		case *tracing.EventTracingComplete:
			close(over)
		case *tracing.EventDataCollected:
			for _, text := range e.Value {
				var entry struct {
					thread
					Name string
					Tdur int64 // CPU time in microseconds
				}
				wrong = errors.Join(wrong, json.Unmarshal(text, &entry))
				if entry.Name == mark {
					page = entry.thread
				} else if strings.HasSuffix(entry.Name, "RunTask") {
					took, of := time.Duration(entry.Tdur)*time.Microsecond, works[entry.thread]
					works[entry.thread] = work{all: of.all + took, longest: max(of.longest, took)}
				}
			}
		}
	}))
	call(w, tracing.Start, tracing.StartParams{TraceConfig: &tracing.TraceConfig{IncludedCategories: []string{"toplevel", "blink.user_timing"}}})
	do()
	w.eval("performance.mark('" + mark + "')")
	call(w, tracing.End, cdp.Empty{})
	select {
	case <-over:
	case <-time.After(browserPatience): // The trace has the tasks of all tabs.
		w.t.Fatal("the trace does not end")
	}
	require.NoError(w.t, wrong)
	require.NotZero(w.t, works[page].all, "the trace lacks the page")
	return works[page]
}
