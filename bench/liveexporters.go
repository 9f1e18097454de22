package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/barograph-db/barograph/bench/kube"
)

// reportSeries is the number of series that a scraper adds for each target, such as "up".
const reportSeries = 5

// inbound counts what a deployment has been given.
type inbound struct{ samples, bytes atomic.Int64 }

func (in *inbound) add(samples, size int) {
	in.samples.Add(int64(samples))
	in.bytes.Add(int64(size))
}

// kubeExporters serves the targets of a Kubernetes cluster. All scrapers get the same samples within an interval.
type kubeExporters struct {
	interval        time.Duration
	honorTimestamps bool

	created time.Time
	targets []*kube.Target
	series  int         // including those that a scraper adds
	enabled atomic.Bool // Responses are empty until it is set.
	servers []*httptest.Server

	mu struct {
		sync.Mutex
		latest     []scrapeBody // by target
		text       []byte
		compressor *gzip.Writer
	}
}

type scrapeBody struct {
	round   int64
	gzipped []byte
}

func newKubeExporters(targets []*kube.Target, interval time.Duration, honorTimestamps bool) *kubeExporters {
	e := &kubeExporters{interval: interval, honorTimestamps: honorTimestamps, created: time.Now(), targets: targets}
	e.mu.latest = make([]scrapeBody, len(targets))
	e.mu.compressor = gzip.NewWriter(nil)
	for _, t := range targets {
		e.series += t.Series() + reportSeries
	}
	return e
}

// serve starts a server for one scraper, and returns the lines of a configuration file that scrape it.
func (e *kubeExporters) serve(scraped *inbound) (string, error) {
	mux := http.NewServeMux()
	srv := httptest.NewServer(mux)
	e.servers = append(e.servers, srv)

	var groups []map[string]any
	for i, t := range e.targets {
		path := "/metrics/" + strconv.Itoa(i)
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { e.respond(w, i, scraped) })

		labels := maps.Clone(t.Labels)
		labels["__metrics_path__"] = path
		if labels["instance"] == "" { // Otherwise every node of a cluster would scrape it, because its address is a loopback one.
			labels["instance"] = "target-" + strconv.Itoa(i)
		}
		groups = append(groups, map[string]any{"targets": []string{srv.Listener.Addr().String()}, "labels": labels})
	}

	interval := fmt.Sprintf("%dms", e.interval.Milliseconds())
	job, err := json.Marshal(map[string]any{
		"job_name": "kubernetes", "scrape_interval": interval, "scrape_timeout": interval,
		"honor_labels": true, "honor_timestamps": e.honorTimestamps, "static_configs": groups,
	})
	return fmt.Sprintf("scrape_configs: [%s]\n", job), err
}

func (e *kubeExporters) respond(w http.ResponseWriter, target int, scraped *inbound) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	if !e.enabled.Load() {
		return
	}
	body, err := e.body(target)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Encoding", "gzip")
	if _, err := w.Write(body); err == nil {
		scraped.add(e.targets[target].Series()+reportSeries, len(body))
	}
}

// body returns the current samples of a target. They are encoded once for all scrapers.
func (e *kubeExporters) body(target int) ([]byte, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	round := int64(time.Since(e.created) / e.interval)
	latest := &e.mu.latest[target]
	if latest.gzipped != nil && latest.round == round {
		return latest.gzipped, nil
	}

	// Counters begin with the values of a day, since small numbers would be cheaper to store and to send.
	e.mu.text = e.targets[target].AppendText(e.mu.text[:0], kube.Scrape{
		Number: int64(oneDay/kube.Interval) + round,
		Time:   e.created.Add(time.Duration(round) * e.interval),
		MaxAge: e.interval / 2,
	})

	var body bytes.Buffer
	e.mu.compressor.Reset(&body)
	_, err := e.mu.compressor.Write(e.mu.text)
	if err := errors.Join(err, e.mu.compressor.Close()); err != nil {
		return nil, err
	}
	*latest = scrapeBody{round, body.Bytes()}
	return latest.gzipped, nil
}

func (e *kubeExporters) stop() {
	for _, srv := range e.servers {
		srv.Close()
	}
}
