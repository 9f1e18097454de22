package node

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/ruler/rules"
)

// Reload reads the configuration file, certificates and keys again, and applies them. If any has an error, nothing
// changes, and Reload returns the error.
func (n *Node) Reload() error {
	n.reload.Lock()
	defer n.reload.Unlock()
	f, alerting, err := n.loadFile()
	if err == nil {
		err = n.reloadTrust()
	}
	if err != nil {
		n.metrics.reloadSuccessful.Set(0)
		n.reloadFailed.Store(true)
		why := err.Error()
		n.troubles.refused.Store(&why)
		n.logger.Error("Could not reload the configuration; the previous one stays in force", "err", err)
		return fmt.Errorf("reload configuration: %w", err)
	}
	if fixed := fixedChanges(n.file.Load(), f); len(fixed) > 0 {
		n.logger.Warn("Changes of these keys need a restart", "keys", strings.Join(fixed, ", "))
	}
	alerting()
	n.apply(f)
	n.logger.Info("Loaded the configuration", "file", n.cfg.ConfigFile)
	return nil
}

// apply applies a validated file.
func (n *Node) apply(f *File) {
	n.file.Store(f)
	_ = n.limits.Set(n.limitOptions(f)) // The limits were validated when the file was loaded.
	if e := n.pairs.Load(); e != nil {
		_ = e.Set(n.pairSettings(f))
	}
	if r := n.ruling.Load(); r != nil {
		r.Apply(f.ruleSettings())
	}
	for _, follow := range n.followers {
		follow(f)
	}
	n.collector.set(f.Runtime.GoGC)
	if l := n.cfg.LogLevel; l != nil && f.Runtime.LogLevel != "" {
		_ = l.Set(f.Runtime.LogLevel) // The level was validated when the file was loaded.
	}
	n.logWarnings(f)
	for _, key := range f.Unused() {
		n.logger.Warn("A configuration key has no effect in this version", "key", key)
	}
	if n.cfg.given.configFile && n.cfg.ConfigFile == "" {
		n.logger.Warn("--config.file is empty: using the defaults")
	}
	if n.cfg.given.webConfigFile && n.cfg.Web.ConfigFile == "" {
		n.logger.Warn("--web.config.file is empty: serving without TLS and passwords")
	}
	for _, name := range rules.Missing(f.rulePatterns()) {
		n.logger.Warn("A rule file does not exist, so its rules are not evaluated. Create it and reload", "file", name)
	}
	now := time.Now()
	n.loaded.Store(&now)
	n.reloadFailed.Store(false)
	n.troubles.refused.Store(nil)
	n.metrics.reloadSuccessful.Set(1)
	n.metrics.reloadTime.Set(float64(now.UnixMilli()) / 1000)
}

// follow calls f with the current file, and with the new file after each reload.
func (n *Node) follow(f func(*File)) {
	n.reload.Lock()
	defer n.reload.Unlock()
	f(n.file.Load())
	n.followers = append(n.followers, f)
}

// fixedChanges returns the changed keys that need a restart.
func fixedChanges(before, after *File) []string {
	var keys []string
	b, a := before.Barograph, after.Barograph
	for _, c := range []struct {
		key    string
		differ bool
	}{
		{"barograph.ha", b.HA.fixed() != a.HA.fixed()},
		{"barograph.follow, which makes a cluster a copy", b.Follow.IsZero() != a.Follow.IsZero()},
		{"barograph.retention", b.Retention != a.Retention},
		{"barograph.query", b.Query != a.Query},
		{"barograph.web", b.Web != a.Web},
		{"barograph.limits.future_tolerance", b.Limits.FutureTolerance != a.Limits.FutureTolerance},
		{"barograph.self_scrape.enabled", !reflect.DeepEqual(b.SelfScrape.Enabled, a.SelfScrape.Enabled)},
	} {
		if c.differ {
			keys = append(keys, c.key)
		}
	}
	return keys
}

// lifecycle returns a handler that rejects requests unless the lifecycle API is enabled.
func (n *Node) lifecycle(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !n.cfg.Web.EnableLifecycle {
			http.Error(w, "The lifecycle API is disabled: start with --web.enable-lifecycle.", http.StatusForbidden)
			return
		}
		h(w, r)
	})
}

func (n *Node) serveReload(w http.ResponseWriter, _ *http.Request) {
	if err := n.Reload(); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (n *Node) serveQuit(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "Barograph %s stops. Goodbye.\n", version.Version)
	n.quit()
}
