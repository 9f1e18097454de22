//go:build !race

package e2e

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/cluster/loopback"
)

var (
	otlpSenders    = flag.Int("otlp.senders", 0, "measure OTLP with this many senders of 500 counters")
	otlpPrometheus = flag.String("otlp.prometheus", "", "path of a Prometheus 3 to measure beside it")
	otlpVictoria   = flag.String("otlp.victoria-metrics", "", "path of a VictoriaMetrics to measure beside it")
)

// otlpSender has 25 counters with 20 series each.
type otlpSender struct {
	name        string
	delta       bool
	start, last time.Time
	totals      [25][20]float64
	rng         *rand.Rand
}

// export returns the next request, 15 seconds after the last one.
func (s *otlpSender) export() []byte {
	nested := func(field protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), bytes.Join(parts, nil))
	}
	fixed := func(field protowire.Number, v uint64) []byte {
		return protowire.AppendFixed64(protowire.AppendTag(nil, field, protowire.Fixed64Type), v)
	}
	attribute := func(field protowire.Number, key, value string) []byte {
		return nested(field, nested(1, []byte(key)), nested(2, nested(1, []byte(value))))
	}
	prefix, temporality, start := "cumulative", byte(2), s.start
	if s.delta {
		prefix, temporality, start = "delta", 1, s.last
	}
	s.last = s.last.Add(time.Duration(14_995+s.rng.IntN(11)) * time.Millisecond)
	var metrics [][]byte
	for m := range s.totals {
		sum := [][]byte{{2 << 3, temporality, 3 << 3, 1}}
		for i := range s.totals[m] {
			v := float64(s.rng.IntN(100))
			if s.totals[m][i] += v; !s.delta {
				v = s.totals[m][i]
			}
			sum = append(sum, nested(1, fixed(2, uint64(start.UnixNano())), fixed(3, uint64(s.last.UnixNano())), fixed(4, math.Float64bits(v)),
				attribute(7, "http.route", fmt.Sprint("/api/route/", i)), attribute(7, "http.request.method", "GET")))
		}
		metrics = append(metrics, nested(2, nested(1, fmt.Appendf(nil, "%s.requests%d", prefix, m)), nested(7, sum...)))
	}
	return nested(1, nested(1, attribute(1, "service.name", "shop"), attribute(1, "service.instance.id", s.name)), nested(2, metrics...))
}

// Each server gets an hour of cumulative counters over HTTP. Barograph also gets the same events as deltas, and graphs both.
func TestOTLPCost(t *testing.T) {
	if *otlpSenders == 0 {
		t.Skip("it is a measurement; see -otlp.senders")
	}
	const exports = 240
	dir, begin := t.TempDir(), time.Now().Add(-time.Hour)
	load := func(name string, p *process, url string, delta bool) {
		var senders []*otlpSender
		for i := range *otlpSenders {
			senders = append(senders, &otlpSender{name: fmt.Sprint(i), delta: delta, start: begin, last: begin, rng: rand.New(rand.NewPCG(1, uint64(i)))})
		}
		before, _, _ := p.usage(t)
		for range exports {
			for _, s := range senders {
				resp, err := client.Post(url, "application/x-protobuf", bytes.NewReader(s.export()))
				require.NoError(t, err)
				require.NoError(t, resp.Body.Close())
				require.Equal(t, http.StatusOK, resp.StatusCode)
			}
		}
		after, _, peak := p.usage(t)
		t.Logf("%s, deltas %t: %s of CPU per sample, %.0f MiB at the peak", name, delta, (after-before)/time.Duration(exports*500*len(senders)), peak)
	}
	if addr := loopback.Address(); *otlpPrometheus != "" {
		config := filepath.Join(dir, "prometheus.yml")
		require.NoError(t, os.WriteFile(config, nil, 0o600))
		p := launch(t, "http://"+addr+"/-/ready", filepath.Join(dir, "prometheus.log"), *otlpPrometheus, "--config.file="+config,
			"--storage.tsdb.path="+filepath.Join(dir, "prometheus"), "--web.listen-address="+addr, "--web.enable-otlp-receiver")
		load("Prometheus", p, "http://"+addr+"/api/v1/otlp/v1/metrics", false)
		p.kill()
	}
	if addr := loopback.Address(); *otlpVictoria != "" {
		p := launch(t, "http://"+addr+"/health", filepath.Join(dir, "victoria.log"), *otlpVictoria,
			"-storageDataPath="+filepath.Join(dir, "victoria"), "-httpListenAddr="+addr, "-opentelemetry.usePrometheusNaming")
		load("VictoriaMetrics", p, "http://"+addr+"/opentelemetry/v1/metrics", false)
		p.kill()
	}
	addr := loopback.Address()
	p := barograph(t, filepath.Join(dir, "barograph"), addr, "--web.enable-admin-api")
	for _, delta := range []bool{false, true} {
		load("Barograph", p, "http://"+addr+"/otlp/v1/metrics", delta)
	}
	resp, err := client.Post("http://"+addr+"/api/v1/admin/storage/flush", "", http.NoBody)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	cpu := map[string]time.Duration{}
	for range 5 {
		for _, kind := range []string{"cumulative", "delta"} {
			before, _, _ := p.usage(t)
			for i := range 100 {
				path := fmt.Sprintf("/api/v1/query_range?query=sum(rate(%s_requests%d_total[5m]))&start=%d&end=%d&step=15", kind, i%25, begin.Unix(), begin.Add(time.Hour).Unix())
				require.Greater(t, strings.Count(ask(t, addr, path), "],["), exports/2)
			}
			after, _, _ := p.usage(t)
			cpu[kind] += after - before
		}
	}
	t.Logf("CPU of sum(rate()): %v", cpu)
}
