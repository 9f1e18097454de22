//go:build !race

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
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

// awaitEvaluations waits until a node has exactly these groups, as sorted FILE/NAME, and has then evaluated movedRules for a span of
// timestamps. That gives the groups which are gone the time to end their series, if they wrongly did.
func awaitEvaluations(t *testing.T, a promv1.API, span time.Duration, groups ...string) {
	t.Helper()
	eventually(t, time.Minute, fmt.Sprint("the node has the groups ", groups), func() bool {
		rules, err := a.Rules(t.Context(), nil)
		var listed []string
		for _, g := range rules.Groups {
			listed = append(listed, filepath.Base(g.File)+"/"+g.Name)
		}
		slices.Sort(listed)
		return err == nil && slices.Equal(listed, groups)
	})

	newest := func() (at time.Time) {
		v, _, _, err := a.Query(t.Context(), "a:b[1h]", time.Now())
		require.NoError(t, err)
		for _, series := range v.(model.Matrix) {
			at = series.Values[len(series.Values)-1].Timestamp.Time()
		}
		require.NotZero(t, at, "the recorded series exists")
		return at
	}
	until := newest().Add(span)
	eventually(t, time.Minute+span, "the rules are evaluated", func() bool { return !newest().Before(until) })
}

// Rules are renamed, and move between files and the API, with reloads and restarts. During all that their series exist,
// and a real Alertmanager has a single alert, with one notification. Once the rules are gone the series end.
func TestRulesMove(t *testing.T) {
	testenv.Long(t)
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
	awaitEvaluations(t, a, 12*time.Second, "rules.yml/two")

	node.terminate()
	require.NoError(t, os.Rename(filepath.Join(dir, "rules.yml"), filepath.Join(dir, "others.yml")))
	text, err := os.ReadFile(config)
	require.NoError(t, err)
	write(filepath.Base(config), strings.Replace(string(text), "rules.yml", "others.yml", 1))
	node = barograph(t, data, addr, "--config.file="+config)
	awaitEvaluations(t, a, 12*time.Second, "others.yml/two")

	_, group, _ := strings.Cut(movedRules("api"), "- ")
	resp, err := client.Post("http://"+addr+"/config/v1/rules/team", "application/yaml", strings.NewReader("  "+group))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusAccepted, resp.StatusCode)
	awaitEvaluations(t, a, 5*time.Second, "others.yml/two", "team/api")

	write("others.yml", "")
	reload()
	awaitEvaluations(t, a, 20*time.Second, "team/api")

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
