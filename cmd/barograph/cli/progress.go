package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Progress counts a command's work, and draws it as a bar.
type Progress struct {
	// Total is the amount of all work, or not positive if that is unknown. It must not change while the bar is shown.
	Total int64
	// Done is the amount that is finished. Any goroutine may change it.
	Done atomic.Int64

	start  time.Time
	format func(amount int64) string
}

// NewProgress returns the Progress of work that begins now. format prints an amount, as SizeText and InUnits do.
func NewProgress(total int64, format func(amount int64) string) *Progress {
	return &Progress{Total: total, start: time.Now(), format: format}
}

// InUnits returns the format of work that is counted in a unit, such as "samples".
func InUnits(unit string) func(amount int64) string {
	return func(amount int64) string { return fmt.Sprint(amount, " ", unit) }
}

// Add counts finished work.
func (p *Progress) Add(amount int64) { p.Done.Add(amount) }

// Write counts bytes, for use with io.TeeReader.
func (p *Progress) Write(b []byte) (int, error) {
	p.Add(int64(len(b)))
	return len(b), nil
}

// Elapsed returns the time since the work began, rounded for a message.
func (p *Progress) Elapsed() time.Duration { return time.Since(p.start).Round(time.Millisecond) }

// Show draws a bar on w until the returned function is called, if w is a terminal.
func (p *Progress) Show(w io.Writer) (end func()) {
	if !IsTerminal(w) {
		return func() {}
	}
	w = Unescaped(w)
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			fmt.Fprint(w, "\r"+p.line(time.Now())+"\x1b[K")
			select {
			case <-tick.C:
			case <-done:
				fmt.Fprintln(w, "\r"+p.line(time.Now())+"\x1b[K")
				return
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

const barWidth = 40

// line returns the progress bar: [=====> ] 42% 1.2 GB 80 MB/s.
func (p *Progress) line(now time.Time) string {
	done := p.Done.Load()
	rate := ""
	if d := now.Sub(p.start).Seconds(); d > 0 {
		rate = p.format(int64(float64(done)/d)) + "/s"
	}
	if p.Total <= 0 {
		return fmt.Sprintf("%s  %s", p.format(done), rate)
	}
	part := min(1, float64(done)/float64(p.Total))
	full := int(part * barWidth)
	bar := strings.Repeat("=", full)
	if full < barWidth {
		bar += ">" + strings.Repeat(" ", barWidth-full-1)
	}
	return fmt.Sprintf("[%s] %3.0f%%  %s  %s", bar, part*100, p.format(done), rate)
}

// ShowCount shows the progress of work that is counted in a unit, until finish is called. A total of -1 is unknown.
func ShowCount(s Streams, total int64, unit string) (add func(n int64), finish func()) {
	p := NewProgress(total, InUnits(unit))
	return p.Add, p.Show(s.Err)
}

// AboveBar returns a writer of whole lines for a stream that may be showing a progress bar. The bar is drawn again below them.
func AboveBar(w io.Writer) io.Writer { return lineWriter{w} }

type lineWriter struct{ to io.Writer }

// Write erases the bar, and writes p in its place.
func (w lineWriter) Write(p []byte) (int, error) {
	if IsTerminal(w.to) {
		fmt.Fprint(Unescaped(w.to), "\r\x1b[K")
	}
	return w.to.Write(p)
}

// WarnOfRetries returns a function that prints an error that is being retried, at most once in 10 seconds.
func WarnOfRetries(w io.Writer) func(error) {
	var (
		mu   sync.Mutex
		last time.Time
	)
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) >= 10*time.Second {
			last = time.Now()
			fmt.Fprintf(AboveBar(w), "warning: %s; retrying\n", Escape(err.Error()))
		}
	}
}
