//go:build !race

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

// fleet is a region of one node that is scraped every 15 seconds: counters of 10 jobs.
type fleet struct {
	*site
	web    string
	series int
}

const (
	fleetInterval = 15 * time.Second
	fleetRequest  = 25 * time.Millisecond // time between two requests, so that there are enough for a percentile
)

// request returns a request with the samples of some series at a time.
func (f *fleet) request(from, to int, at time.Time) []byte {
	var req prompb.WriteRequest
	for s := from; s < to; s++ {
		req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
			Labels: []prompb.Label{
				{Name: "__name__", Value: "m"}, {Name: "instance", Value: fmt.Sprintf("host-%03d:9100", s/100)}, {Name: "job", Value: fmt.Sprint("job-", s%10)}, {Name: "series", Value: fmt.Sprint(s)},
			},
			Samples: []prompb.Sample{{Timestamp: at.UnixMilli(), Value: float64(at.Unix()*int64(1+s%7) + int64(s))}},
		})
	}
	return encodeWrite(&req)
}

// run writes samples until ctx ends, and tells how long each request took.
func (f *fleet) run(ctx context.Context, took func(time.Duration)) {
	requests := int(fleetInterval / fleetRequest)
	per := (f.series + requests - 1) / requests
	for turn := 0; wait(ctx, fleetRequest); turn++ {
		from := turn % requests * per
		body := f.request(from, min(from+per, f.series), time.Now())
		begin := time.Now()
		if taken, _ := remoteWrite(f.web, body); taken {
			took(time.Since(begin))
		}
	}
}

// times has durations by what was measured and by the state of the links.
type times struct {
	mu  sync.Mutex
	now string
	all map[[2]string][]time.Duration
}

func (s *times) add(what string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now != "" {
		s.all[[2]string{what, s.now}] = append(s.all[[2]string{what, s.now}], took)
	}
}

func (s *times) set(now string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = now
}

func percentile(all []time.Duration, share float64) time.Duration {
	all = slices.Sorted(slices.Values(all))
	return all[min(int(share*float64(len(all))), len(all)-1)]
}

// TestRegionsFigures measures three regions and the copy of one, with links of 60 ms.
func TestRegionsFigures(t *testing.T) {
	apart(t)
	names := []string{"beijing", "shanghai", "shenzhen"}
	var all []*fleet
	for i := range names {
		s := newSite(t, i+1)
		all = append(all, &fleet{s, s.addr(1) + ":11013", *regionsSeries})
	}
	own := all[0]
	links := []*siteLink{link(own.site, all[1].site, "100mbit"), link(own.site, all[2].site, "100mbit")}
	dir := t.TempDir()
	start := func(s *site, name, web, config string, args ...string) {
		file := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(file+".yml", []byte("barograph: {self_scrape: {enabled: false}, "+config+"}"), 0o600))
		serve := []string{"serve", "--storage.path=" + file, "--web.listen-address=" + web, "--web.open-access", "--config.file=" + file + ".yml"}
		launch(t, "http://"+web+"/-/ready", file+".log", s.run, append(serve, args...)...)
	}
	var others []string
	for i, f := range all[1:] {
		others = append(others, fmt.Sprintf("{name: %s, urls: ['http://%s']}", names[i+1], own.far(f.web, 30*time.Millisecond)))
		start(f.site, names[i+1], f.web, "", "--cluster.region="+names[i+1])
	}
	start(own.site, names[0], own.web, "regions: ["+strings.Join(others, ", ")+"]", "--cluster.region="+names[0])
	backup := all[1].addr(2) + ":11013"
	start(all[1].site, "copy", backup, "follow: {urls: ['http://"+all[1].far(own.web, 30*time.Millisecond)+"']}", "--cluster.region="+names[0])

	for _, f := range all { // Range queries need ten minutes.
		for at := time.Now().Add(-10 * time.Minute); time.Now().After(at); at = at.Add(fleetInterval) {
			for from := 0; from < f.series; from += 2000 {
				body := f.request(from, min(from+2000, f.series), at)
				eventually(t, time.Minute, "older samples are taken", func() bool {
					taken, _ := remoteWrite(f.web, body)
					return taken
				})
			}
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer func() {
		stop()
		running.Wait()
	}()
	measured := &times{all: map[[2]string][]time.Duration{}}
	for i, f := range all {
		running.Go(func() {
			f.run(ctx, func(took time.Duration) {
				if i == 0 {
					measured.add("write", took)
				}
			})
		})
	}
	query := func(web, expr, more string) (time.Duration, string) {
		begin := time.Now()
		text := ask(t, web, "/api/v1/query_range?query="+url.QueryEscape(expr)+more+fmt.Sprintf("&start=%d&end=%d&step=5", begin.Unix()-300, begin.Unix()-5))
		return time.Since(begin), text
	}
	metric := func(web, name string) float64 {
		for line := range strings.Lines(ask(t, web, "/metrics")) {
			if rest, ok := strings.CutPrefix(line, name+" "); ok {
				v, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
				require.NoError(t, err)
				return v
			}
		}
		return 0
	}
	const heavy = "sum by (job) (rate(m[5m]))"
	t.Run("together", func(t *testing.T) {
		const times = 40
		var together, alone []time.Duration
		received := []int64{links[0].received(), links[1].received()}
		for range times {
			took, text := query(own.web, heavy, "&region=all")
			require.NotContains(t, text, "warnings")
			var answer struct {
				Data struct{ Result []struct{ Values []any } }
			}
			require.NoError(t, json.Unmarshal([]byte(text), &answer))
			require.Len(t, answer.Data.Result, 10)
			together = append(together, took)
			begin := time.Now()
			var each sync.WaitGroup // At the same time, since they share this machine.
			for _, f := range all {
				each.Go(func() { query(f.web, heavy, "") })
			}
			each.Wait()
			alone = append(alone, time.Since(begin))
		}
		t.Logf("%s over 3 regions: median %s, the slowest of them by itself %s, and a round trip takes 60 ms", heavy, percentile(together, 0.5), percentile(alone, 0.5))
		for i, l := range links {
			t.Logf("%d bytes a query over the link to %s, with all else that crosses it", (l.received()-received[i])/times, names[i+1])
		}
	})
	t.Run("turns", func(t *testing.T) {
		lag := 0.0
		before := [2]float64{metric(backup, "barograph_follow_received_bytes_total"), metric(backup, "barograph_follow_samples_total")}
		states := []string{"well", "well again", "cut", "hanging"}
		for round := range 5 {
			for i := range states {
				state := states[(i+round)%len(states)]
				l := links[1]
				switch state {
				case "cut":
					l.down()
				case "hanging":
					l.hang()
				}
				measured.set(state)
				end := time.Now().Add(8 * time.Second)
				for i := 0; time.Now().Before(end); i++ {
					took, _ := query(own.web, "sum(rate(m{job=\"job-3\"}[5m]))", "")
					measured.add("query", took)
					if i%10 == 0 {
						what := "later query of all"
						if i == 0 {
							what = "first query of all"
						}
						took, _ := query(own.web, heavy, "&region=all")
						measured.add(what, took)
						lag = max(lag, metric(backup, "barograph_follow_lag_seconds"))
					}
					time.Sleep(40 * time.Millisecond)
				}
				measured.set("")
				l.up()
				eventually(t, time.Minute, "the region is back", func() bool {
					_, text := query(own.web, heavy, "&region=all")
					return !strings.Contains(text, "warnings")
				})
			}
		}
		for _, what := range []string{"write", "query", "first query of all", "later query of all"} {
			for _, state := range states {
				d := measured.all[[2]string{what, state}]
				t.Logf("%-18s %-10s: median %8s, p99 %8s (%d)", what, state, percentile(d, 0.5).Round(10*time.Microsecond), percentile(d, 0.99).Round(10*time.Microsecond), len(d))
			}
		}
		after := [2]float64{metric(backup, "barograph_follow_received_bytes_total"), metric(backup, "barograph_follow_samples_total")}
		t.Logf("the copy was %.0f s behind at most, and received %.2f bytes a sample", lag, (after[0]-before[0])/(after[1]-before[1]))
		require.Less(t, lag, 90.0)
	})
}
