//go:build !race

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// webhook receives Alertmanager's notifications.
type webhook struct {
	*httptest.Server

	mu struct {
		sync.Mutex
		heard []notification
	}
}

// notification is an alert in a notification.
type notification struct {
	Status           string
	Labels           map[string]string
	StartsAt, EndsAt time.Time
	at               time.Time // time of its arrival
	from             string    // address of its sender
}

func newWebhook(t *testing.T) *webhook {
	t.Helper()
	w := &webhook{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		var n struct{ Alerts []notification }
		if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
			http.Error(rw, err.Error(), http.StatusBadRequest)
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, a := range n.Alerts {
			a.at, a.from = time.Now(), r.RemoteAddr
			w.mu.heard = append(w.mu.heard, a)
		}
	}))
	t.Cleanup(w.Close)
	return w
}

// heard returns the notifications so far, in order.
func (w *webhook) heard() []notification {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.mu.heard)
}

// alertmanagers starts n of Debian's Alertmanagers as one cluster. They notify the webhook of each alert separately. It
// returns their addresses.
func alertmanagers(t *testing.T, w *webhook, n int) []string {
	t.Helper()
	program := testenv.Program(t, "prometheus-alertmanager")
	dir := t.TempDir()
	config := filepath.Join(dir, "alertmanager.yml")
	// The second Alertmanager of a pair waits for the peer timeout before it looks up whether the first one has sent a
	// notification. If there were another change by then, both would notify.
	interval, timeout := 300*time.Millisecond, 2*time.Second
	if n > 1 {
		interval = 3 * timeout
	}
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
route: {receiver: hook, group_by: ['...'], group_wait: 100ms, group_interval: %s, repeat_interval: 1h}
receivers:
- name: hook
  webhook_configs: [{url: %q, send_resolved: true}]
`, interval, w.URL), 0o600))
	web, peers := make([]string, n), make([]string, n)
	for i := range n {
		web[i], peers[i] = loopback.Address(), loopback.Address()
	}
	for i := range n {
		args := []string{"--config.file=" + config, "--storage.path=" + filepath.Join(dir, fmt.Sprint(i)), "--web.listen-address=" + web[i]}
		if n == 1 {
			args = append(args, "--cluster.listen-address=")
		} else {
			args = append(args, "--cluster.listen-address="+peers[i], "--cluster.peer="+peers[(i+1)%n],
				"--cluster.gossip-interval=20ms", "--cluster.settle-timeout=20s", fmt.Sprint("--cluster.peer-timeout=", timeout))
		}
		cmd := exec.Command(program, args...)
		logTo(t, cmd, filepath.Join(dir, fmt.Sprint("alertmanager", i, ".log")))
		require.NoError(t, cmd.Start())
		adopt(t, cmd)
	}
	for _, addr := range web {
		eventually(t, time.Minute, "Alertmanager is ready, and knows its peers", func() bool {
			var s struct {
				Cluster struct {
					Status string
					Peers  []any
				}
			}
			return readJSON("http://"+addr+"/api/v2/status", &s) && (n == 1 || s.Cluster.Status == "ready" && len(s.Cluster.Peers) == n)
		})
	}
	return web
}

// readJSON decodes the answer of a URL, if its status is 200.
func readJSON(url string, into any) bool {
	resp, err := client.Get(url)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(into) == nil
}

// knownTo returns the number of alerts that fire according to an Alertmanager, or -1 if it does not answer.
func knownTo(addr string) int {
	var alerts []any
	if !readJSON("http://"+addr+"/api/v2/alerts", &alerts) {
		return -1
	}
	return len(alerts)
}

// lookups returns how often the Alertmanagers have looked up whether a notification was sent.
func lookups(addrs []string) (sum int) {
	for _, addr := range addrs {
		resp, err := client.Get("http://" + addr + "/metrics")
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			n := 0
			_, _ = fmt.Sscanf(lines.Text(), "alertmanager_nflog_queries_total %d", &n)
			sum += n
		}
		resp.Body.Close()
	}
	return sum
}
