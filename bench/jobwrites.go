package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/bench/pods"
)

// protocol is a way of sending samples.
type protocol struct {
	path, contentType, encoding string
	encode                      func(pods.Batch) ([]byte, error)
	podsPerRequest              int
	pointsPerPod                int // 0 if the points are the floats of the pods' series
}

const protobufType = "application/x-protobuf"

var (
	viaV1       = protocol{"/api/v1/write", protobufType, "snappy", pods.Batch.RemoteWrite, 72, 0}
	viaV2       = protocol{"/api/v1/write", protobufType + ";proto=io.prometheus.write.v2.Request", "snappy", pods.Batch.RemoteWrite2, 72, 0}
	viaZstd     = protocol{"/api/v1/write", protobufType, "zstd", pods.Batch.RemoteWrite, 360, 0}
	viaNative   = protocol{"/api/v1/write", protobufType, "snappy", pods.Batch.RemoteWrite, 167, 3}
	viaText     = protocol{"/api/v1/import/prometheus", "text/plain; version=0.0.4", "", pods.Batch.Text, 720, 0}
	viaGzipText = protocol{"/api/v1/import/prometheus", "text/plain; version=0.0.4", "gzip", pods.Batch.Text, 720, 0}
)

func viaOTLP(kind pods.OTLPKind) protocol {
	return protocol{"/api/v1/otlp/v1/metrics", protobufType, "gzip", kind.Encode, 100, kind.PointsPerPod()}
}

// requests encodes some rounds of a fleet.
func (p protocol) requests(f *pods.Fleet, rounds []int) (requests []apiRequest, _ error) {
	for _, round := range rounds {
		for _, batch := range f.Batches(round, p.podsPerRequest) {
			raw, err := p.encode(batch)
			if err != nil {
				return nil, err
			}
			requests = append(requests, apiRequest{path: p.path, contentType: p.contentType, encoding: p.encoding, body: compressAs(p.encoding, raw)})
		}
	}
	return requests, nil
}

// compressAs applies a Content-Encoding. The levels are valid and a buffer takes every write, so nothing can fail.
func compressAs(encoding string, raw []byte) []byte {
	switch encoding {
	case "snappy":
		return compress(raw)
	case "zstd":
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest))
		return w.EncodeAll(raw, nil)
	case "gzip":
		var out bytes.Buffer
		w, _ := gzip.NewWriterLevel(&out, 2)
		_, _ = w.Write(raw)
		_ = w.Close()
		return out.Bytes()
	}
	return raw
}

// writeJob sends samples to new servers.
type writeJob struct {
	name    string
	weight  float64
	without string
	via     protocol
	stored  string // a query whose answer must equal Prometheus'; if it is empty, the samples must equal those of the pods

	native   bool          // The pods have native histograms.
	churn    float64       // share of the pods that each round replaces
	shuffled bool          // The rounds are sent in random order.
	age      time.Duration // of the last round
	promoted bool          // All attributes of a resource become labels.
	forwards bool          // The servers also send the samples on by remote write.
}

const (
	otlpFloats = `{__name__=~"rpc_.+"}[1h]`
	// histogramDigests turns each sample into a float that depends on its count, its sum and all its buckets.
	histogramDigests = `(histogram_count({__name__=~"rpc_.+"}) * histogram_stdvar({__name__=~"rpc_.+"}) + histogram_sum({__name__=~"rpc_.+"}))[1h:5s]`
)

// VictoriaMetrics lacks remote write 2.0, and makes a series of each native bucket. Prometheus takes part where it can win, and
// where it is the reference for the stored histograms and for the translation of OTLP.
var writeJobs = []writeJob{
	{name: "write/v1", weight: allDay, without: "prometheus", via: viaV1},
	{name: "write/v2", weight: sometimes, without: "victoria-metrics", via: viaV2},
	{name: "write/zstd", weight: daily, without: "prometheus", via: viaZstd},
	{name: "write/native", weight: sometimes, without: "victoria-metrics", via: viaNative, stored: histogramDigests, native: true},
	{name: "write/churn", weight: daily, without: "prometheus", via: viaV1, churn: 0.15},
	{name: "write/out-of-order", weight: sometimes, without: "prometheus", via: viaV1, shuffled: true},
	{name: "write/backfill", weight: sometimes, without: "prometheus", via: viaV1, age: 72 * time.Hour},
	{name: "write/text", weight: sometimes, without: "prometheus", via: viaText},
	{name: "write/text-gzip", weight: sometimes, without: "prometheus", via: viaGzipText},
	{name: "write/otlp-sums", weight: daily, via: viaOTLP(pods.OTLPSums), stored: otlpFloats},
	{name: "write/otlp-promoted", weight: sometimes, via: viaOTLP(pods.OTLPSums), stored: otlpFloats, promoted: true},
	{name: "write/otlp-histograms", weight: daily, via: viaOTLP(pods.OTLPHistograms), stored: otlpFloats},
	{name: "write/otlp-exponential", weight: sometimes, without: "victoria-metrics", via: viaOTLP(pods.OTLPExponential), stored: histogramDigests},
	{name: "write/forward", weight: daily, via: viaV1, forwards: true},
}

func (w writeJob) run(ctx context.Context, b *jobBench) error {
	running, rounds, interval := b.row.size.writtenPods, b.row.size.writtenRounds, 5*time.Second
	leavesWorkToFlush := w.churn > 0 || w.shuffled || w.age > 0
	switch {
	case leavesWorkToFlush: // The flush counts too. With many series and few rounds, it would dominate.
		running, rounds = running/5, rounds*8
	case w.forwards: // Prometheus forwards only samples that are newer than its start, and in real time it gets one round at a time.
		rounds, interval = 1, time.Millisecond
	}
	b.fleet = pods.NewFleet(b.shape, running, 1+b.repeat*rounds, w.churn)
	if w.native {
		b.fleet.UseNativeHistograms()
	}

	sinks := forwardSinks{}
	defer sinks.stop()
	if err := w.launch(ctx, b, sinks); err != nil {
		return err
	}
	b.fleet.Schedule(time.Now().Add(-w.age).Truncate(interval), interval)

	order := rand.New(rand.NewPCG(b.shape.Seed, 2)).Perm(b.fleet.Rounds)
	if !w.shuffled {
		slices.Sort(order)
	}
	pointsPerRound := running * cmp.Or(w.via.pointsPerPod, len(b.fleet.Pods[0].Series))
	sentRounds := 0
	sendNext := func(n int) error {
		requests, err := w.via.requests(b.fleet, order[sentRounds:sentRounds+n])
		if err != nil {
			return err
		}
		sentRounds += n
		return b.measureEach(n*pointsPerRound, func(db *database) error {
			if err := db.write(ctx, requests); err != nil {
				return err
			}
			return cmp.Or(sinks.await(ctx, db, sentRounds*pointsPerRound), db.publish(ctx))
		})
	}

	// The first round creates the series, and does not count.
	if err := cmp.Or(sendNext(1), b.settle(ctx)); err != nil {
		return err
	}
	clear(b.row.costs)

	err := b.profiled(ctx, func() error {
		for range b.repeat {
			if err := sendNext(rounds); err != nil {
				return err
			}
		}
		if !leavesWorkToFlush {
			return nil
		}
		defer b.row.spreadLastCost()
		return b.measureEach(b.repeat*rounds*pointsPerRound, func(db *database) error { return db.flush(ctx) })
	})
	if err != nil {
		return err
	}
	return w.check(ctx, b, sinks)
}

// launch starts the servers, and the sinks to which they forward.
func (w writeJob) launch(ctx context.Context, b *jobBench, sinks forwardSinks) error {
	if w.forwards {
		return sinks.launch(ctx, b)
	}

	// By default, VictoriaMetrics promotes all attributes, and the others only those of the service.
	if w.promoted {
		all := jobSetup{config: "otlp: {promote_all_resource_attributes: true}\n"}
		return b.launch(ctx, map[string]jobSetup{"barograph": all, baselineName: all, "prometheus": all})
	}
	flags := []string{"-opentelemetry.promoteAllResourceAttributes=false", "-opentelemetry.promoteResourceAttributes=service.name,service.instance.id"}
	return b.launch(ctx, map[string]jobSetup{"victoria-metrics": {flags: flags}})
}

// write sends requests to the last process of a database, which is vmagent if there is one.
func (db *database) write(ctx context.Context, requests []apiRequest) error {
	for _, r := range requests {
		if db.speaksMetricsQL() {
			r.path = strings.Replace(r.path, "/api/v1/otlp", "/opentelemetry", 1)
		}
		if _, err := db.nodes[len(db.nodes)-1].send(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// check reads all samples back.
func (w writeJob) check(ctx context.Context, b *jobBench, sinks forwardSinks) error {
	// vmagent and the third replica of a cluster may lag by a second.
	pause(ctx, time.Second)
	if err := b.inTurns(func(db *database) error { return db.publish(ctx) }); err != nil {
		return err
	}
	if w.stored != "" {
		return b.checkQuery(ctx, w.stored, nil)
	}

	sent := sentSamples(b.fleet)
	return cmp.Or(b.checkQuery(ctx, allPodSeries+"[7d]", sent), sinks.check(b, sent))
}

// forwardSinks has the destination of each target that forwards samples.
type forwardSinks map[string]*receiver

// launch starts the sinks and the servers. VictoriaMetrics needs a vmagent in front of it, which sends to both.
func (sinks forwardSinks) launch(ctx context.Context, b *jobBench) error {
	setups := map[string]jobSetup{}
	for _, t := range b.targets {
		sink, err := newReceiver(nil)
		if err != nil {
			return err
		}
		sink.requests = make(chan []byte, 1<<16)
		sinks[t.name] = sink
		setups[t.name] = jobSetup{config: fmt.Sprintf("remote_write: [{url: %q, queue_config: {batch_send_deadline: 1s}}]\n", sink.url)}
	}
	delete(setups, "victoria-metrics")
	if err := b.launch(ctx, setups); err != nil {
		return err
	}

	return b.concurrently(func(db *database) error {
		switch s := db.nodes[0]; {
		case s.isBarograph(): // It forwards only what is written after it has begun to send.
			isSending := func(_ int, status []byte) bool { return bytes.Contains(status, []byte(`"sending"`)) }
			if err := s.poll(ctx, "/api/v1/status/remote_write", isSending); err != nil {
				return err
			}
		case s.name == "victoria-metrics":
			agent, err := start(ctx, target{name: "vmagent", binary: "vmagent", ready: "/health", args: func(dir, addr string) ([]string, error) {
				return []string{
					"-httpListenAddr=" + addr, "-remoteWrite.tmpDataPath=" + dir, "-remoteWrite.forcePromProto=false,true",
					"-remoteWrite.url=http://" + s.addr + s.write, "-remoteWrite.url=" + sinks[s.name].url,
				}, nil
			}}, filepath.Join(b.dir, "vmagent"))
			if err != nil {
				return err
			}
			db.nodes = append(db.nodes, agent)
		}
		return db.settle(ctx)
	})
}

// await waits until a database has forwarded a number of samples, if it forwards any.
func (sinks forwardSinks) await(ctx context.Context, db *database, samples int) error {
	if len(sinks) == 0 {
		return nil
	}
	return sinks[db.target.name].await(ctx, int64(samples))
}

// check compares the forwarded samples with those that were sent.
func (sinks forwardSinks) check(b *jobBench, sent queryResult) error {
	forwarded := map[string]queryResult{}
	for name, sink := range sinks {
		forwarded[name] = queryResult{}
		for range len(sink.requests) {
			var request prompb.WriteRequest
			if err := request.Unmarshal(<-sink.requests); err != nil {
				return err
			}
			for _, ts := range request.Timeseries {
				forwarded[name].addTimeSeries(&ts)
			}
		}
	}
	return b.row.compare(forwarded, sent)
}

func (sinks forwardSinks) stop() {
	for _, sink := range sinks {
		sink.stop()
	}
}
