package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/barograph-db/barograph/bench/pods"
)

// scrapeJob lets new servers scrape side by side.
type scrapeJob struct {
	name     string
	weight   float64
	format   expfmt.FormatType // VictoriaMetrics asks only for text, and so gets that.
	encoding string
	churns   bool
	rules    string
}

var scrapeJobs = []scrapeJob{
	{name: "scrape/text", weight: allDay, format: expfmt.TypeTextPlain},
	{name: "scrape/openmetrics", weight: daily, format: expfmt.TypeOpenMetrics, encoding: "gzip"},
	{name: "scrape/protobuf", weight: daily, format: expfmt.TypeProtoDelim, encoding: "gzip"},
	{name: "scrape/churn", weight: allDay, format: expfmt.TypeTextPlain, encoding: "gzip", churns: true},
	{name: "scrape/relabeled-churn", weight: allDay, format: expfmt.TypeTextPlain, encoding: "gzip", churns: true, rules: cadvisorRules},
}

// cadvisorRules has the kinds of rules that are commonly applied to cAdvisor's metrics.
const cadvisorRules = `  metric_relabel_configs:
  - {source_labels: [__name__], regex: 'container_(network_tcp_usage_total|tasks_state|cpu_load_average_10s)', action: drop}
  - {source_labels: [__name__], regex: 'container_(spec|fs|blkio)_.*', action: drop}
  - {source_labels: [__name__, le], regex: 'http_request_duration_seconds_bucket;(0.1|0.5)', action: drop}
  - {source_labels: [pod], regex: '(.+)-[a-z0-9]+-[a-z0-9]+', target_label: workload}
  - {regex: 'id|image', action: labeldrop}
`

// warmRounds is the number of scrapes of a target before the measurement.
const warmRounds = 2

func (j scrapeJob) run(ctx context.Context, b *jobBench) error {
	running, measuredRounds, churn := b.row.size.exporters*b.row.size.podsPerExporter, 2*b.repeat, 0.0
	if j.churns {
		churn = b.shape.Churn / 10
	}
	b.fleet = pods.NewFleet(b.shape, running, warmRounds+measuredRounds+1, churn)

	// The exporters are empty until all servers run, so that each server is measured from the same round on.
	var opened atomic.Bool
	exporters, setups := map[string]*podExporter{}, map[string]jobSetup{}
	interval := b.row.size.scrapeInterval * time.Duration(b.pace)
	for _, t := range b.targets {
		e, err := j.newExporter(b, t, &opened)
		if err != nil {
			return err
		}
		server := httptest.NewServer(e)
		defer server.Close()
		exporters[t.name], setups[t.name] = e, jobSetup{config: j.config(server.Listener.Addr().String(), b.row.size.exporters, interval)}
	}
	if err := b.launch(ctx, setups); err != nil {
		return err
	}
	for _, db := range b.databases {
		exporters[db.target.name].scraper = db
	}

	// The mean of all rounds includes their share of garbage collection, which a median would leave out.
	err := b.profiled(ctx, func() error {
		opened.Store(true)
		return b.inTurns(func(db *database) error {
			cost, err := exporters[db.target.name].await(ctx, interval)
			cost.cpu /= float64(measuredRounds * running * len(b.fleet.Pods[0].Series))
			b.row.record(db, cost)
			return cmp.Or(err, db.publish(ctx))
		})
	})
	if err != nil {
		return err
	}

	// The servers scrape at different times, but the last value of each series must be the same.
	b.fleet.Schedule(time.Now(), interval)
	err = b.inTurns(func(db *database) error {
		failed, err := askAt(ctx, db.nodes[0], "min_over_time(up[1h]) == 0", b.fleet.End())
		if len(failed) > 0 {
			return fmt.Errorf("scrapes of %d targets have failed; if the machine is busy, raise -pace", len(failed))
		}
		return err
	})
	if err != nil {
		return err
	}
	return b.checkQuery(ctx, "last_over_time("+allPodSeries+"[1h])", nil)
}

func (j scrapeJob) config(addr string, targets int, interval time.Duration) string {
	text := fmt.Sprintf("scrape_configs:\n- job_name: pods\n  honor_labels: true\n  scrape_interval: %[1]dms\n  scrape_timeout: %[1]dms\n%s  static_configs:\n",
		interval.Milliseconds(), j.rules)
	for i := range targets {
		text += fmt.Sprintf("  - {targets: [%q], labels: {__metrics_path__: /%d, instance: t%[2]d, service: exporter, endpoint: http}}\n", addr, i)
	}
	return text
}

// podExporter serves the targets of one database. Each scrape of a target gets its next round, and after the last one that again.
type podExporter struct {
	http.ServeMux
	scraper *database
	scrapes []atomic.Int64 // by target
	rounds  int
	// readings gets the scraper's counters when it asks the first target for the first measured round, and for the one after the
	// last. All earlier rounds are stored by then.
	readings chan scrapeReading
}

type scrapeReading struct {
	cpu    time.Duration
	memory float64
	err    error
}

func (j scrapeJob) newExporter(b *jobBench, t target, opened *atomic.Bool) (*podExporter, error) {
	format := expfmt.NewFormat(j.format)
	if t.name == "victoria-metrics" {
		format = expfmt.NewFormat(expfmt.TypeTextPlain)
	}
	rounds := b.fleet.Rounds
	bodies := make([][][]byte, b.row.size.exporters)
	for round := range rounds {
		for i, batch := range b.fleet.Batches(round, b.row.size.podsPerExporter) {
			body, err := batch.Exposition(format)
			if err != nil {
				return nil, err
			}
			bodies[i] = append(bodies[i], compressAs(j.encoding, body))
		}
	}

	e := &podExporter{scrapes: make([]atomic.Int64, len(bodies)), rounds: rounds, readings: make(chan scrapeReading, 2)}
	for i := range bodies {
		e.HandleFunc(fmt.Sprint("/", i), func(w http.ResponseWriter, _ *http.Request) {
			if !opened.Load() {
				w.Header().Set("Content-Type", "text/plain; version=0.0.4")
				return
			}

			round := int(e.scrapes[i].Add(1)) - 1
			if i == 0 && (round == warmRounds || round == rounds-1) {
				cpu, cpuErr := e.scraper.cpu()
				memory, memoryErr := e.scraper.anonymousMemory()
				e.readings <- scrapeReading{cpu, memory, cmp.Or(cpuErr, memoryErr)}
			}

			w.Header().Set("Content-Type", string(format))
			w.Header().Set("Content-Encoding", cmp.Or(j.encoding, "identity"))
			_, _ = w.Write(bodies[i][min(round, rounds-1)]) // The scraper reports a failure in its series up.
		})
	}
	return e, nil
}

// await waits until all rounds are stored. It returns the CPU time of the measured rounds, and the memory after them.
func (e *podExporter) await(ctx context.Context, interval time.Duration) (jobCost, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute+3*time.Duration(e.rounds)*interval)
	defer cancel()
	for i := range e.scrapes {
		for int(e.scrapes[i].Load()) <= e.rounds {
			if !pause(ctx, 50*time.Millisecond) {
				return jobCost{}, fmt.Errorf("wait for the scrapes: %w", ctx.Err())
			}
		}
	}

	first, last := <-e.readings, <-e.readings
	return jobCost{cpu: (last.cpu - first.cpu).Seconds(), memory: last.memory}, cmp.Or(first.err, last.err)
}
