package browser

import (
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// signal is a made-up series. Its value is a function of time, so that an imported history and later scrapes join up.
type signal struct {
	name, labels string
	value        func(seconds float64) float64
}

// madeUp is a target whose metrics are signals.
type madeUp struct {
	job, instance string
	labels        map[string]string
	signals       []signal
}

func (m *madeUp) add(name, labels string, value func(float64) float64) {
	m.signals = append(m.signals, signal{name, labels, value})
}

// wave returns the integral of a curve that swings around 1, by a little more than swing. The seed selects its shape.
func wave(seed string, swing float64) func(float64) float64 {
	h := fnv.New64a()
	h.Write([]byte(seed))
	r := rand.New(rand.NewPCG(h.Sum64(), 0))
	var terms [5]struct{ frequency, phase, amplitude float64 }
	for i, period := range []float64{3000, 1100, 420, 170, 75} {
		terms[i].frequency = 2 * math.Pi / (period * (0.7 + 0.6*r.Float64()))
		terms[i].phase, terms[i].amplitude = 2*math.Pi*r.Float64(), swing*0.6/float64(1+i)
	}
	return func(x float64) float64 {
		sum := x
		for _, t := range terms {
			sum += t.amplitude / t.frequency * math.Sin(t.frequency*x+t.phase)
		}
		return sum
	}
}

func counter(seed string, rate, swing float64) func(float64) float64 {
	w := wave(seed, swing)
	return func(x float64) float64 { return rate * w(x) }
}

func gauge(seed string, mean, swing float64) func(float64) float64 {
	w := wave(seed, swing)
	return func(x float64) float64 { return mean * (w(x+1) - w(x)) }
}

func constant(v float64) func(float64) float64 { return func(float64) float64 { return v } }

// booted is the time from which signals count their seconds.
var booted = time.Now().Add(-12 * 24 * time.Hour).Truncate(time.Hour)

// machine has the metrics of node_exporter that the dashboard of machines uses. load is the share of its CPUs that is busy.
func machine(name string, load float64) *madeUp {
	const gib = 1 << 30
	m := &madeUp{job: "node", instance: name + ":9100", labels: map[string]string{"cluster": "production"}}
	m.add("node_uname_info", fmt.Sprintf("nodename=%q", name), constant(1))
	m.add("node_boot_time_seconds", "", constant(float64(booted.Unix())))
	busy := counter(name, load, 0.4)
	for cpu := range 2 {
		m.add("node_cpu_seconds_total", fmt.Sprintf(`cpu="%d",mode="idle"`, cpu), func(x float64) float64 { return x - busy(x) })
		for mode, share := range map[string]float64{"user": 0.72, "system": 0.22, "iowait": 0.06} {
			m.add("node_cpu_seconds_total", fmt.Sprintf(`cpu="%d",mode=%q`, cpu, mode), counter(name, load*share, 0.4))
		}
	}
	for minutes, swing := range map[string]float64{"1": 0.5, "5": 0.3, "15": 0.1} {
		m.add("node_load"+minutes, "", gauge(name, 2*load, swing))
	}
	m.add("node_memory_MemTotal_bytes", "", constant(16*gib))
	for kind, share := range map[string]float64{"MemAvailable": 0.8, "MemFree": 0.3, "Cached": 0.4, "Buffers": 0.05, "SReclaimable": 0.05} {
		m.add("node_memory_"+kind+"_bytes", "", gauge(name+"memory", 16*gib*share*(1-load), 0.08))
	}
	for i, mount := range []string{"/", "/data"} {
		labels := fmt.Sprintf(`device="/dev/vda%d",fstype="ext4",mountpoint=%q`, i+1, mount)
		m.add("node_filesystem_size_bytes", labels, constant(200*gib))
		m.add("node_filesystem_avail_bytes", labels, gauge(name+mount, 200*gib*(0.9-load-0.15*float64(i)), 0.005))
	}
	for metric, rate := range map[string]float64{"read_bytes": 9e6, "written_bytes": 3e7, "io_time_seconds": 0.4} {
		m.add("node_disk_"+metric+"_total", `device="vda"`, counter(name+metric, rate*load, 0.6))
	}
	for _, way := range []string{"receive", "transmit"} {
		m.add("node_network_"+way+"_bytes_total", `device="eth0"`, counter(name+way, 2e7*load, 0.5))
		m.add("node_network_"+way+"_drop_total", `device="eth0"`, constant(0))
		m.add("node_network_"+way+"_errs_total", `device="eth0"`, constant(0))
	}
	for _, resource := range []string{"cpu", "io", "memory"} {
		m.add("node_pressure_"+resource+"_waiting_seconds_total", "", counter(name+resource, 0.05*load, 0.6))
	}
	m.add("node_vmstat_pswpin", "", counter(name+"in", 8*load, 0.7))
	m.add("node_vmstat_pswpout", "", counter(name+"out", 3*load, 0.7))
	return m
}

// service has the metrics of an HTTP service, with these mean numbers of successful and failed requests per second.
func service(name, team string, requests, failures float64) *madeUp {
	m := &madeUp{job: "api", instance: name + ":8080", labels: map[string]string{"service": name, "team": team}}
	m.add("http_requests_total", `code="200"`, counter(name, requests, 0.3))
	m.add("http_requests_total", `code="500"`, counter(name+"failures", failures, 0.6))
	m.add("queue_size_bytes", "", gauge(name+"queue", requests*1e6, 0.25))
	return m
}

// fleet is what the tour's cluster monitors. The team payments has two of its services.
var fleet = []*madeUp{
	machine("web-1", 0.22), machine("web-2", 0.34), machine("web-3", 0.48),
	service("checkout", "payments", 240, 3), service("ledger", "payments", 110, 0.6),
	service("catalog", "shop", 420, 0.1), service("storefront", "shop", 330, 0.05),
}

// serveFleet serves the metrics of the fleet and of an agent, and returns the static_configs of the fleet's jobs. Other paths get 404.
func serveFleet(t *testing.T) (addr string, configs map[string]string) {
	const textFormat = "text/plain; version=0.0.4"
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	addr, configs = server.Listener.Addr().String(), map[string]string{}
	mux.HandleFunc("/agent/metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", textFormat)
		fmt.Fprintln(w, "agent_healthy 1")
	})
	for _, m := range fleet {
		name, _, _ := strings.Cut(m.instance, ":")
		mux.HandleFunc("/"+name+"/metrics", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", textFormat)
			if m.job == "api" {
				fmt.Fprint(w, "# HELP http_requests_total Requests that were served, by status code.\n# TYPE http_requests_total counter\n")
			}
			for _, s := range m.signals {
				fmt.Fprintf(w, "%s{%s} %.2f\n", s.name, s.labels, s.value(time.Since(booted).Seconds()))
			}
		})
		labels := fmt.Sprintf("instance: %q, __metrics_path__: /%s/metrics", m.instance, name)
		for name, value := range m.labels {
			labels += fmt.Sprintf(", %s: %q", name, value)
		}
		configs[m.job] += fmt.Sprintf("{targets: [%q], labels: {%s}}, ", addr, labels)
	}
	return addr, configs
}

// writeHistory writes the samples of a little more than an hour before end, as if the target had been scraped.
func (m *madeUp) writeHistory(w io.Writer, end time.Time) {
	target := fmt.Sprintf("job=%q,instance=%q", m.job, m.instance)
	for name, value := range m.labels {
		target += fmt.Sprintf(",%s=%q", name, value)
	}
	for _, s := range m.signals {
		for at := end.Add(-70 * time.Minute); at.Before(end); at = at.Add(tick) {
			fmt.Fprintf(w, "%s{%s,%s} %.2f %d\n", s.name, target, s.labels, s.value(at.Sub(booted).Seconds()), at.UnixMilli())
		}
	}
}
