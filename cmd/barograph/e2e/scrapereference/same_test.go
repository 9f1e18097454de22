package scrapereference

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/config"
	"github.com/stretchr/testify/require"
)

// scrapes is the number of compared scrapes of each job.
const scrapes = 4

// world has the jobs and targets for both scrapers.
type world struct {
	dir          string
	plain        *mock
	secure       *mock
	jobs         []job
	names        map[string]bool
	placeholders *strings.Replacer
}

func newWorld(t *testing.T, all []job, more map[string]page) *world {
	t.Helper()
	w := &world{dir: t.TempDir(), jobs: all, names: map[string]bool{}}
	pages := more
	if pages == nil {
		pages = map[string]page{}
	}
	for _, j := range all {
		require.NotContains(t, pages, j.name)
		pages[j.name], w.names[j.name] = j.page, true
	}
	w.plain, w.secure = newMock(t, pages, false), newMock(t, pages, true)
	write(t, filepath.Join(w.dir, "ca.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.secure.Certificate().Raw})))
	write(t, filepath.Join(w.dir, "user"), "u\n")
	write(t, filepath.Join(w.dir, "password"), "p\n")
	w.placeholders = strings.NewReplacer("ADDRESS", w.plain.address(), "SECURE", w.secure.address(), "CLOSED", hangsUp(t), "DIR", w.dir)
	write(t, filepath.Join(w.dir, "targets1.json"), w.placeholders.Replace(`[{"targets": ["ADDRESS"], "labels": {"n": "1"}}]`))
	write(t, filepath.Join(w.dir, "targets2.yml"), w.placeholders.Replace("- targets: [ADDRESS]\n  labels: {n: '2'}\n- targets: [ADDRESS]\n  labels: {n: '3'}\n"))
	return w
}

// config writes a configuration file with all jobs, followed by more.
func (w *world) config(t *testing.T, name, more string) string {
	t.Helper()
	text := "global: {scrape_interval: 3s}\nscrape_configs:\n"
	for _, j := range w.jobs {
		text += strings.ReplaceAll(j.yaml(w.placeholders), "FAILURES", filepath.Join(w.dir, name+".log"))
	}
	path := filepath.Join(w.dir, name)
	write(t, path, text+more)
	return path
}

// failures returns the first lines of the log of failed scrapes, without times and messages.
func (w *world) failures(t *testing.T, config string) (lines []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(w.dir, config+".log"))
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		var fields map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &fields))
		require.NotEmpty(t, fields["time"])
		require.NotEmpty(t, fields["msg"])
		for _, own := range []string{"time", "msg", "source"} {
			delete(fields, own)
		}
		lines = append(lines, fmt.Sprint(fields))
	}
	require.GreaterOrEqual(t, len(lines), 2)
	return lines[:2]
}

// hangsUp returns the address of a server that closes each connection.
func hangsUp(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}

// otherPages returns the pages that jobs refer to, besides their own.
func otherPages() map[string]page {
	return map[string]page{
		"text_moved": text("a 1\n"),
		"token":      says("application/json", `{"access_token": "granted", "token_type": "bearer", "expires_in": 3600}`),
		"list": func(_ int, w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(`[{"targets": ["` + r.Host + `"], "labels": {"__meta_kind": "x", "n": "1"}}]`))
		},
	}
}

// hang limits steps that take a moment on an idle machine.
const hang = time.Minute

// eventually waits for a condition.
func eventually(t *testing.T, within time.Duration, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(within); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %s", what, within)
		}
	}
}

// enough reports whether all jobs have targets, and all targets were scraped n times.
func enough(samples []sample, names map[string]bool, n int) bool {
	times := map[string]int{}
	jobs := map[string]bool{}
	for _, s := range samples {
		if s.labels.Get("__name__") == "up" {
			times[s.labels.String()]++
			jobs[s.labels.Get("job")] = true
		}
	}
	for _, got := range times {
		if got < n {
			return false
		}
	}
	return len(jobs) == len(names)
}

// Prometheus' scrape package and a node get the same jobs, and store the same samples.
func TestSameAsPrometheus(t *testing.T) {
	t.Parallel() // It waits nearly all the time.
	w := newWorld(t, jobs(time.Now().UnixMilli()), otherPages())
	p := startPeer(t, w.config(t, "prometheus.yml", ""))
	o := startNode(t, w.dir, w.config(t, "barograph.yml", own))
	eventually(t, hang, "Prometheus has scraped", func() bool { return enough(p.recorder.all(), w.names, scrapes) })
	eventually(t, hang, "the node has scraped", func() bool { return enough(o.read(t), w.names, scrapes) })
	want, got := stories(p.recorder.all(), w.names), stories(o.read(t), w.names)
	for _, j := range w.jobs {
		t.Run(j.name, func(t *testing.T) {
			want := before(want[j.name], scrapes)
			for _, line := range better[j.name].theirs {
				i := slices.Index(want, w.placeholders.Replace(line))
				require.GreaterOrEqual(t, i, 0, "Prometheus no longer has this line: %s", line)
				want = slices.Delete(want, i, i+1)
			}
			for _, line := range better[j.name].ours {
				want = append(want, w.placeholders.Replace(line))
			}
			same(t, want, before(got[j.name], scrapes))
		})
	}
	require.Empty(t, got["none"])
	t.Run("requests", func(t *testing.T) {
		for _, m := range []*mock{w.plain, w.secure} {
			same(t, m.firstRequests(referenceAgent), m.firstRequests(nodeAgent))
		}
	})
	t.Run("targets", func(t *testing.T) { same(t, p.targets(), o.targets(t)) })
	t.Run("metadata", func(t *testing.T) { same(t, p.metadata(), o.metadata(t)) })
	t.Run("settings", func(t *testing.T) {
		for _, j := range w.jobs {
			if j.name != "fails" { // Its settings name a log file, which is another one on each side.
				sameSettings(t, p, o, j.name)
			}
		}
	})
	t.Run("failures", func(t *testing.T) { same(t, w.failures(t, "prometheus.yml"), w.failures(t, "barograph.yml")) })
	t.Run("exemplars", func(t *testing.T) { same(t, p.exemplars(), o.exemplars(t)) })
}

// The jobs use each key of scrape_configs.
func TestEveryKeyIsTried(t *testing.T) {
	text := ""
	for _, j := range jobs(0) {
		text += j.yaml(strings.NewReplacer())
	}
	var keys func(reflect.Type)
	keys = func(s reflect.Type) {
		for i := range s.NumField() {
			name, options, _ := strings.Cut(s.Field(i).Tag.Get("yaml"), ",")
			switch {
			case options == "inline":
				keys(s.Field(i).Type)
			case name != "" && name != "-" && name != "proxy_from_environment": // Tests share their environment.
				require.True(t, strings.Contains(text, name+":"), name)
			}
		}
	}
	keys(reflect.TypeFor[config.ScrapeConfig]())
}
