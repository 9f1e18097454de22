package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/arrival"
)

// deliveryTimeout is how long a receiver may wait for its samples once nothing is wrong any more.
const deliveryTimeout = 5 * time.Minute

// longestTask is the longest time range that is sent at once. A sample that is too old must not take newer ones than that with it.
const longestTask = 5 * time.Minute

// point is a sample in a form that can be compared.
type point struct {
	t         int64
	bits      uint64
	histogram string
}

func pointsOf(ts *prompb.TimeSeries) (points []point) {
	for _, s := range ts.Samples {
		points = append(points, point{t: s.Timestamp, bits: math.Float64bits(s.Value)})
	}
	for _, h := range ts.Histograms {
		p := point{t: h.Timestamp, bits: math.Float64bits(h.Sum)}
		if !value.IsStaleNaN(h.Sum) {
			p.histogram = h.ToFloatHistogram().String()
		}
		points = append(points, p)
	}
	return points
}

func seriesName(ls []prompb.Label) string {
	var b strings.Builder
	for _, l := range ls {
		b.WriteString(l.Name + "=" + l.Value + ",")
	}
	return b.String()
}

// strictReceiver receives remote write 1.0 as Prometheus does without out-of-order ingestion. It accepts an exact repeat
// of the last sample of a series. It rejects the whole request if any other sample is not newer than the last one of its
// series, or is more than an hour behind the newest of all.
type strictReceiver struct {
	fleet     *fleet
	name, url string
	server    http.Server
	served    sync.WaitGroup

	mu struct {
		sync.Mutex
		down     bool
		series   map[string][]point
		newest   int64
		refusals map[namedTime]string // the last refusal of each sample, which explains a failure
		// tooLate has the samples that were offered before lateUntil, in a request that was out of bounds by then.
		tooLate   map[namedTime]bool
		lateUntil time.Time
		receiverCounts
	}
}

type namedTime struct {
	series string
	t      int64
}

type receiverCounts struct {
	stored, repeated, rejected int // samples
	refusedRequests            int
}

// newReceiver starts a receiver on a host of its own. The caller closes it.
func (f *fleet) newReceiver(name string) *strictReceiver {
	host := f.net.Host(name)
	l, err := host.Listen(context.Background(), ":9090")
	require.NoError(f.t, err)
	r := &strictReceiver{fleet: f, name: name, url: fmt.Sprintf("http://%s:9090/api/v1/write", host.IP())}
	r.mu.series = map[string][]point{}
	r.mu.refusals = map[namedTime]string{}
	r.mu.tooLate = map[namedTime]bool{}
	r.server.Handler = r
	r.served.Go(func() { _ = r.server.Serve(l) }) // It ends by being closed.
	return r
}

func (r *strictReceiver) close() {
	require.NoError(r.fleet.t, r.server.Close())
	r.served.Wait()
}

func (r *strictReceiver) setDown(down bool) {
	r.fleet.note("%s is down: %t", r.name, down)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.down = down
}

// expectLateSamples announces that some shards become readable again after over an hour, in which the others were sent. Their
// oldest samples must still be offered, although the receiver can only reject them.
func (r *strictReceiver) expectLateSamples() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lateUntil = time.Now().Add(deliveryTimeout)
}

func (r *strictReceiver) counts() receiverCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.receiverCounts
}

func (r *strictReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil { // The sender was killed.
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.down {
		http.Error(w, "down", http.StatusServiceUnavailable)
		return
	}
	var write prompb.WriteRequest
	if body, err = snappy.Decode(nil, body); err == nil {
		err = write.Unmarshal(body)
	}
	if err != nil {
		r.fleet.fail("%s can't decode a request: %v", r.name, err)
	} else {
		err = r.storeLocked(write.Timeseries)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// storeLocked stores all samples of a request, or none.
func (r *strictReceiver) storeLocked(all []prompb.TimeSeries) (err error) {
	fresh, previous, samples := map[string][]point{}, map[string]int64{}, 0
	var offered []namedTime
	lateBefore := int64(math.MinInt64)
	for i := range all {
		name := seriesName(all[i].Labels)
		stored := r.mu.series[name]
		for _, p := range pointsOf(&all[i]) {
			samples++
			offered = append(offered, namedTime{name, p.t})
			if t, ok := previous[name]; ok && p.t <= t {
				r.fleet.fail("a request to %s has %s at %d after %d", r.name, name, p.t, t)
			}
			previous[name] = p.t
			switch {
			case p.t < r.mu.newest-time.Hour.Milliseconds():
				err = fmt.Errorf("out of bounds: %s at %d", name, p.t)
				if time.Now().Before(r.mu.lateUntil) {
					lateBefore = max(lateBefore, p.t+longestTask.Milliseconds())
				}
			case len(stored) == 0 || p.t > stored[len(stored)-1].t:
				fresh[name] = append(fresh[name], p)
			case p != stored[len(stored)-1]:
				err = fmt.Errorf("out of order: %s at %d", name, p.t)
			}
		}
	}
	if err != nil {
		r.mu.rejected += samples
		r.mu.refusedRequests++
		refusal := fmt.Sprintf("was refused at %.3f in a request of %d samples (%v)", time.Since(r.fleet.began).Seconds(), len(offered), err)
		for _, sample := range offered {
			r.mu.refusals[sample] = refusal
			if sample.t < lateBefore {
				r.mu.tooLate[sample] = true
			}
		}
		return err
	}
	for name, points := range fresh {
		r.mu.series[name] = append(r.mu.series[name], points...)
		r.mu.newest = max(r.mu.newest, points[len(points)-1].t)
		r.mu.stored += len(points)
		samples -= len(points)
	}
	r.mu.repeated += samples
	return nil
}

// timesOf returns the sorted timestamps of all stored samples of a metric.
func (r *strictReceiver) timesOf(metric string) (times []int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, points := range r.mu.series {
		if strings.HasPrefix(name, "__name__="+metric+",") {
			for _, p := range points {
				times = append(times, p.t)
			}
		}
	}
	slices.Sort(times)
	return times
}

// compare returns how many samples the receiver lacks of those that were acknowledged to a client, from a timestamp on.
// It fails the test if the receiver has one that the client did not write.
func (r *strictReceiver) compare(c *orderlyClient, from int64) (missing int, example string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range c.series {
		name := seriesName(append(c.labels(i), prompb.Label{Name: "site", Value: "sim"}))
		stored := r.mu.series[name]
		for n, t := range c.times {
			switch {
			case len(stored) > 0 && stored[0].t == t:
				if ts := c.timeSeries(i, t); stored[0] != pointsOf(&ts)[0] {
					r.fleet.fail("%s has %+v for %s, but the client wrote %+v", r.name, stored[0], name, pointsOf(&ts)[0])
					return 0, ""
				}
				stored = stored[1:]
			case n < c.acked && t >= from && !r.mu.tooLate[namedTime{name, t}]:
				if missing++; example == "" {
					fate := cmp.Or(r.mu.refusals[namedTime{name, t}], "was never sent")
					example = fmt.Sprintf("%s at %.3f, which %s", name, time.UnixMilli(t).Sub(r.fleet.began).Seconds(), fate)
				}
			}
		}
		if len(stored) > 0 {
			r.fleet.fail("%s has %+v for %s, which the client did not write", r.name, stored[0], name)
			return 0, ""
		}
	}
	return missing, example
}

// await waits until the receiver has the acknowledged samples of a client that has stopped, from a time on.
func (r *strictReceiver) await(c *orderlyClient, from time.Time) {
	if c.acked == 0 || c.times[c.acked-1] < from.UnixMilli() {
		r.fleet.fail("the client %s has written nothing that %s could be checked for", c.metric, r.name)
	}
	missing, example := r.compare(c, from.UnixMilli())
	for end := time.Now().Add(deliveryTimeout); missing > 0 && time.Now().Before(end); {
		time.Sleep(5 * time.Second)
		missing, example = r.compare(c, from.UnixMilli())
	}
	if missing > 0 {
		r.fleet.fail("%s lacks %d of %d samples, such as %s", r.name, missing, c.acked*c.series, example)
	}
	r.fleet.note("%s is checked for %s: %+v", r.name, c.metric, r.counts())
}

// editConfig changes the configuration file of all nodes, and reloads it on those that run.
func (f *fleet) editConfig(edit func(string) string) {
	file := f.nodes[0].cfg.ConfigFile
	text, err := os.ReadFile(file)
	require.NoError(f.t, err)
	require.NoError(f.t, os.WriteFile(file, []byte(edit(string(text))), 0o600))
	for _, n := range f.nodes {
		if p := n.running(); p != nil {
			require.NoError(f.t, p.node.Reload())
		}
	}
}

// sendTo makes the receivers the only destinations of the nodes.
func (f *fleet) sendTo(receivers ...*strictReceiver) {
	const begin = "\nglobal: {external_labels: {site: sim}}\nremote_write:\n"
	f.editConfig(func(text string) string {
		text, _, _ = strings.Cut(text, begin)
		text += begin
		for _, r := range receivers {
			text += fmt.Sprintf("- {name: %s, url: %q, send_native_histograms: true}\n", r.name, r.url)
		}
		return text
	})
}

// orderlyClient writes the samples of some series in time order, as Prometheus does. It retries a request until a node
// accepts it, and then catches up. One series in ten has native histograms, and two have stale markers.
type orderlyClient struct {
	// cutOff reports whether it reaches no node. It may be nil.
	cutOff func() bool

	metric   string
	series   int
	interval time.Duration
	lag      time.Duration // how long after its timestamp a sample is written
	next     time.Time     // the timestamp of the next samples; the present if it is zero
	// asText makes it import plain floats instead. After an outage, rules would wait minutes for a lagging sender of remote write.
	asText bool
	// replica is its name in an HA pair, if it belongs to one.
	replica string

	times []int64 // the timestamps that may have been written
	acked int     // how many of them were acknowledged

	lastLate atomic.Int64 // the end of the last remote write that was late enough for a backlog, in Unix milliseconds
}

func (c *orderlyClient) labels(i int) []prompb.Label {
	ls := []prompb.Label{{Name: "__name__", Value: c.metric}}
	if c.replica != "" {
		ls = append(ls, prompb.Label{Name: "__replica__", Value: c.replica}, prompb.Label{Name: "cluster", Value: "pair"})
	}
	return append(ls, prompb.Label{Name: "i", Value: fmt.Sprint(i)})
}

func (c *orderlyClient) timeSeries(i int, times ...int64) prompb.TimeSeries {
	ts := prompb.TimeSeries{Labels: c.labels(i)}
	for _, t := range times {
		n := t / c.interval.Milliseconds()
		v := float64(n%1000) + float64(i)/7
		if !c.asText && i%10 < 2 && n%5 == 0 {
			v = math.Float64frombits(value.StaleNaN)
		}
		if c.asText || i%10 != 0 {
			ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: t, Value: v})
			continue
		}
		h := &histogram.Histogram{Sum: v}
		if !value.IsStaleNaN(v) {
			h.Count, h.PositiveSpans, h.PositiveBuckets = uint64(2*n+1), []histogram.Span{{Length: 2}}, []int64{n, 1}
		}
		ts.Histograms = append(ts.Histograms, prompb.FromIntHistogram(t, h))
	}
	return ts
}

// start has the client write to the nodes until the returned function is called.
func (c *orderlyClient) start(f *fleet, nodes []*simNode) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx, f, func() []*simNode { return nodes }) })
	return func() {
		cancel()
		running.Wait()
	}
}

// run writes to the targets in turn until ctx ends.
func (c *orderlyClient) run(ctx context.Context, f *fleet, targets func() []*simNode) {
	if c.next.IsZero() {
		c.next = time.Now().Add(time.Second - c.lag)
	}
	target := func(turn int) *simNode {
		nodes := targets()
		return nodes[turn%len(nodes)]
	}

	const maxPerRequest = 20 // samples of a series
	for turn := 0; pause(ctx, max(time.Until(c.next.Add(c.lag)), 100*time.Millisecond)); turn++ {
		for ; len(c.times)-c.acked < maxPerRequest && time.Since(c.next) >= c.lag; c.next = c.next.Add(c.interval) {
			c.times = append(c.times, c.next.UnixMilli())
		}
		for ; c.write(f, target(turn)) != nil; turn++ {
			if !pause(ctx, time.Second) {
				return
			}
		}
		c.acked = len(c.times)
	}
}

// write sends the samples that have not been acknowledged.
func (c *orderlyClient) write(f *fleet, n *simNode) error {
	if c.asText {
		return c.importText(n)
	}
	p := n.running()
	if p == nil || c.cutOff != nil && c.cutOff() {
		return errors.New("connection refused")
	}
	var write prompb.WriteRequest
	for i := range c.series {
		write.Timeseries = append(write.Timeseries, c.timeSeries(i, c.times[c.acked:]...))
	}
	body, err := write.Marshal()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "/api/v1/write", bytes.NewReader(snappy.Encode(nil, body)))
	req.Header.Set("Content-Encoding", "snappy")
	w := httptest.NewRecorder()
	p.handler.ServeHTTP(w, req)
	if now := time.Now().UnixMilli(); now-c.times[len(c.times)-1] > arrival.Delay.Milliseconds() {
		c.lastLate.Store(now)
	}
	if w.Code/100 == 4 && w.Code != http.StatusTooManyRequests {
		f.fail("%s rejects the samples of %s: %d %s", n.name, c.metric, w.Code, w.Body)
	}
	if w.Code != http.StatusNoContent || !n.runs(p) {
		return fmt.Errorf("status %d", w.Code)
	}
	return nil
}

func (c *orderlyClient) importText(n *simNode) error {
	var text strings.Builder
	for i := range c.series {
		for _, s := range c.timeSeries(i, c.times[c.acked:]...).Samples {
			fmt.Fprintf(&text, "%s{i=\"%d\"} %v %d\n", c.metric, i, s.Value, s.Timestamp)
		}
	}
	return n.request(http.MethodPost, "/api/v1/import/prometheus", text.String(), nil)
}

// runFor has the client write to the nodes for a while.
func (c *orderlyClient) runFor(f *fleet, d time.Duration) {
	defer c.start(f, f.nodes)()
	time.Sleep(d)
}
