package node

import (
	"net/http"
	"os"
	"testing"

	"github.com/grafana/regexp"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A panic while a file is examined is a failed reload, however it was triggered. The test changes a default of the library, so it
// must not run in parallel with others.
func TestPanicInReload(t *testing.T) {
	testenv.Slow(t)

	// The warnings print the regex of each rule, which panics if it lacks its anchors.
	original := relabel.DefaultRelabelConfig.Regex
	relabel.DefaultRelabelConfig.Regex = relabel.Regexp{Regexp: regexp.MustCompile("")}
	t.Cleanup(func() { relabel.DefaultRelabelConfig.Regex = original })
	const (
		valid     = "global: {external_labels: {dc: old}}"
		panicking = "global: {external_labels: {dc: new}}\nreceive_relabel_configs: [{target_label: a}]"
		cause     = "a panic in github.com/prometheus/prometheus/model/relabel.Regexp.String"
	)

	for name, reload := range map[string]func(*running){
		"automatic": func(*running) {},
		"SIGHUP":    func(r *running) { require.ErrorContains(r.t, r.node.Reload(), cause) },
		"HTTP": func(r *running) {
			resp, text := r.do(http.MethodPost, "/-/reload", "")
			require.Equal(r.t, http.StatusInternalServerError, resp.StatusCode)
			require.Contains(r.t, text, cause)
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, logFile := auditedNode(t, valid)
			cfg.AutoReload = name == "automatic"
			r := start(t, cfg)

			put(t, cfg, "barograph.yml", panicking)
			reload(r)
			r.problem("config-refused")
			_, shown := r.do(http.MethodGet, "/api/v1/status/config", "")
			require.Contains(t, shown, "dc: old")

			put(t, cfg, "barograph.yml", valid)
			require.NoError(t, r.node.Reload())
			log, err := os.ReadFile(logFile)
			require.NoError(t, err)
			require.Regexp(t, "Could not reload the configuration.*"+cause, string(log))
		})
	}

	t.Run("start", func(t *testing.T) {
		_, err := New(testConfig(t, panicking))
		require.ErrorContains(t, err, cause)
	})
}
