//go:build !race

package exposition

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
)

// cpuTime returns the CPU time used by the process, which depends less on other load than wall time.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func perSample(b *testing.B, samples int, f func(i int)) {
	b.ReportAllocs()
	begin, i := cpuTime(), 0
	for b.Loop() {
		f(i)
		i++
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(i*samples), "cpu-ns/sample")
}

const benchSamples = 500

// bodies returns successive answers of a host's exporter: counters and gauges with ten series each, of which some
// change.
func bodies(open bool) [][]byte {
	rng := rand.New(rand.NewPCG(1, 1))
	values := make([]float64, benchSamples)
	var out [][]byte
	for range 16 {
		var b bytes.Buffer
		for i := range values {
			switch {
			case i%3 == 0:
				values[i] += float64(rng.IntN(1000))
			case i%3 == 1:
				values[i] = rng.Float64() * 100
			}
			if i%10 == 0 {
				fmt.Fprintf(&b, "# HELP node_network_receive_bytes_%02d Network device statistic receive_bytes.\n# TYPE node_network_receive_bytes_%02d counter\n", i/10, i/10)
			}
			fmt.Fprintf(&b, "node_network_receive_bytes_%02d_total{device=\"eth%d\",zone=\"eu-west-1a\"} %v\n", i/10, i%10, values[i])
		}
		if open {
			b.WriteString("# EOF\n")
		}
		out = append(out, b.Bytes())
	}
	return out
}

func target(_ labels.Labels, b *labels.Builder) bool {
	b.Set("instance", "10.0.0.17:9100")
	b.Set("job", "node")
	return true
}

func BenchmarkRead(b *testing.B) {
	for _, open := range []bool{false, true} {
		contentType := text0
		if open {
			contentType = open1
		}
		all := bodies(open)
		read := func(b *testing.B, r *Reader, body []byte) {
			if _, err := r.Read(body, contentType); err != nil {
				b.Fatal(err)
			}
		}
		b.Run(fmt.Sprintf("open=%t/same", open), func(b *testing.B) {
			r := newReader(Rules{Labels: target})
			perSample(b, benchSamples, func(i int) { read(b, r, all[i%len(all)]) })
		})
		b.Run(fmt.Sprintf("open=%t/flapping", open), func(b *testing.B) {
			r := newReader(Rules{Labels: target})
			short := bytes.SplitAfter(all[0], []byte("\n"))
			one := bytes.Join(append(short[:50:50], short[51:]...), nil)
			perSample(b, benchSamples, func(i int) { read(b, r, [][]byte{all[0], one}[i%2]) })
		})
		b.Run(fmt.Sprintf("open=%t/first", open), func(b *testing.B) {
			h := ingest.NewHasher()
			perSample(b, benchSamples, func(i int) { read(b, NewReader(h, &Rules{Labels: target}), all[i%len(all)]) })
		})
		b.Run(fmt.Sprintf("open=%t/plain", open), func(b *testing.B) {
			r := newReader(Rules{Labels: target})
			r.plain = true
			perSample(b, benchSamples, func(i int) { read(b, r, all[i%len(all)]) })
		})
	}
}

type nowhere struct{}

func (nowhere) Append(context.Context, *ingest.Batch) (ingest.Result, error) {
	return ingest.Result{}, nil
}

func BenchmarkBatch(b *testing.B) {
	r := newReader(Rules{Labels: target})
	s, err := r.Read(bodies(false)[0], text0)
	if err != nil {
		b.Fatal(err)
	}
	s.Metadata = nil
	var batch Batch
	perSample(b, benchSamples, func(i int) {
		batch.Reset()
		batch.AddAll(s, int64(i))
		if _, err := batch.Append(context.Background(), nowhere{}); err != nil {
			b.Fatal(err)
		}
	})
}
