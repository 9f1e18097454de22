//go:build !race

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// movedRules returns a rule file with a group of this name.
func movedRules(name string) string {
	return fmt.Sprintf(`
groups:
- name: %s
  interval: 2s
  rules:
  - {record: "a:b", expr: vector(1)}
  - {alert: Always, expr: vector(1), for: 4s}
`, name)
}

// Rules are renamed, and move between files and the API, with reloads and restarts. During all that their series exist,
// and a real Alertmanager has a single alert, with one notification. Once the rules are gone the series end.
func TestRulesMove(t *testing.T) {
	t.Parallel()
	w := newWebhook(t)
	managers := alertmanagers(t, w, 1)
	config := ruleFiles(t, movedRules("one"), managers)
	dir, data, addr := filepath.Dir(config), filepath.Join(t.TempDir(), "data"), loopback.Address()
	node := barograph(t, data, addr, "--config.file="+config)
	a := newAPI(t, addr)
	there := func() bool {
		v, _, _, err := a.Query(context.Background(), "a:b", time.Now())
		return err != nil || len(v.(model.Vector)) == 1 // There is no answer during a restart.
	}
	eventually(t, time.Minute, "there is a notification of the alert", func() bool { return there() && len(w.heard()) == 1 })

	ctx, stop := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	var gaps []time.Time
	asking.Go(func() {
		for wait(ctx, 200*time.Millisecond) {
			if !there() {
				gaps = append(gaps, time.Now())
			}
		}
	})
	write := func(file, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
	}
	reload := func() { require.NoError(t, node.cmd.Process.Signal(syscall.SIGHUP)) }
	write("rules.yml", movedRules("two"))
	reload()
	require.True(t, wait(ctx, 12*time.Second))

	node.terminate()
	require.NoError(t, os.Rename(filepath.Join(dir, "rules.yml"), filepath.Join(dir, "others.yml")))
	text, err := os.ReadFile(config)
	require.NoError(t, err)
	write(filepath.Base(config), strings.Replace(string(text), "rules.yml", "others.yml", 1))
	node = barograph(t, data, addr, "--config.file="+config)
	require.True(t, wait(ctx, 12*time.Second))

	_, group, _ := strings.Cut(movedRules("api"), "- ")
	resp, err := client.Post("http://"+addr+"/config/v1/rules/team", "application/yaml", strings.NewReader("  "+group))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusAccepted, resp.StatusCode)
	require.True(t, wait(ctx, 5*time.Second))
	write("others.yml", "")
	reload()
	require.True(t, wait(ctx, 20*time.Second))
	stop()
	asking.Wait()
	require.Empty(t, gaps)
	require.Len(t, w.heard(), 1, "one alert with one notification")
	require.Equal(t, 1, knownTo(managers[0]))

	req, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+addr+"/config/v1/rules/team", nil)
	require.NoError(t, err)
	resp, err = client.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusAccepted, resp.StatusCode)
	for _, series := range []string{"a:b", "ALERTS", "ALERTS_FOR_STATE"} {
		eventually(t, time.Minute, series+" ends", func() bool {
			v, _, _, err := a.Query(t.Context(), series, time.Now())
			return err == nil && len(v.(model.Vector)) == 0
		})
	}
}
