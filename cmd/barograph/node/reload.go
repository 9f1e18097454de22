package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/process/autoreload"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Reload is the node's response to SIGHUP. It reads the configuration file, certificates and keys again, and applies them. If
// any has an error, the configuration stays as it is, and Reload returns the error. Valid certificates, gossip keys, the web
// configuration and alertmanager.yml are applied in any case.
func (n *Node) Reload() error {
	changed, err := n.reloadFiles(requested)
	n.audit.Signal(audit.Reload, "SIGHUP", changed, err)
	return err
}

// A reloadKind says why the configuration is reloaded.
type reloadKind int

const (
	requested reloadKind = iota
	automatic
	// retried is an automatic reload of files that have failed to load, which has been logged.
	retried
)

// autoReload reloads the configuration whenever its files change, until ctx ends.
func (n *Node) autoReload(ctx context.Context) {
	autoreload.Run(ctx, autoreload.Options{
		Interval: time.Duration(n.cfg.AutoReloadInterval), Requested: n.requested.Load,
		Patterns: func() []string {
			patterns := append(n.file.Load().Watched(), n.cfg.Cluster.Files()...)
			if n.alertmanager != nil {
				patterns = append(patterns, n.alertmanager.Watched()...)
			}
			return patterns
		},
		Reload: func(again bool) bool {
			kind := automatic
			if again {
				kind = retried
			}
			changed, err := n.reloadFiles(kind)
			if err == nil || !again {
				n.audit.Signal(audit.Reload, "auto-reload", changed, err)
			}
			return err == nil
		},
	})
}

// reloadFiles is Reload without the audit record, which a request gets from its route. It returns the users whose rights have
// changed.
func (n *Node) reloadFiles(kind reloadKind) (changed []string, err error) {
	n.reload.Lock()
	defer n.reload.Unlock()
	if kind == requested {
		defer n.requested.Add(1)
	}
	changed, err = n.reloadConfig(kind)                               // First, since it may turn notifications off.
	if failed := n.web.Reload(); failed != nil && kind == requested { // It follows its files by itself, and logs their errors.
		err = errors.Join(err, fmt.Errorf("reload the web configuration: %w", failed))
	}
	if n.alertmanager == nil {
		return changed, err
	}
	reload := n.alertmanager.ReloadUnattended
	if kind == requested {
		reload = n.alertmanager.Reload
	}
	if failed := reload(); failed != nil {
		if kind != retried {
			n.logger.Error("Could not reload the configuration of Alertmanager; the previous one stays in force", "err", failed)
		}
		err = errors.Join(err, fmt.Errorf("reload the configuration of Alertmanager: %w", failed))
	}
	return changed, err
}

func (n *Node) reloadConfig(kind reloadKind) (changed []string, err error) {
	f, err := n.loadSuccessor(kind)

	// Certificates expire, so their renewal must not wait until somebody corrects another file.
	err = errors.Join(err, n.reloadTrust())
	if err != nil {
		n.reportReloadFailure(err, kind)
		return nil, fmt.Errorf("reload configuration: %w", err)
	}
	n.monitor.SetRestartNeeded(config.RestartRequired(n.fileAtStart, f.File))
	if keys := n.monitor.RestartNeeded(); keys != "" {
		n.logger.Warn("Changes of these keys need a restart", "keys", keys)
	}
	changed = access.ChangedRights(n.file.Load().Users(), f.Users())
	n.apply(f)
	n.logger.Info("Loaded the configuration", "file", n.cfg.ConfigFile)
	return changed, nil
}

func (n *Node) reportReloadFailure(err error, kind reloadKind) {
	n.metrics.reloadSuccessful.Set(0)
	n.monitor.SetReloadError(err)
	if kind != retried {
		n.logger.Error("Could not reload the configuration; the previous one stays in force", "err", err)
	}
}

// apply puts a file in force. Whatever may fail has been done by prepare.
func (n *Node) apply(p *preparedFile) {
	f := p.File
	p.applyAlerting()
	n.file.Store(f)
	n.retention.Configure(n.cfg.RetentionSettings(f))
	_ = n.limits.Set(n.limitOptions(f)) // The limits were validated when the file was loaded.
	if e := n.pairs.Load(); e != nil {
		_ = e.Set(n.pairSettings(f))
	}
	if r := n.ruling.Load(); r != nil {
		r.Apply(f.RuleSettings())
	}
	if n.alertmanager != nil {
		n.alertmanager.Apply(alertmanager.Settings{
			Off: f.Barograph.Notifications.Off(), Relabel: n.notifier.Relabeller(), User: f.Users().ByOwner, ScrapeInterval: f.LongestScrapeInterval(),
		})
	}
	for _, apply := range n.onReload {
		apply(f)
	}
	n.collector.Set(f.Runtime.GoGC)
	if l := n.cfg.LogLevel; l != nil && f.Runtime.LogLevel != "" {
		_ = l.Set(f.Runtime.LogLevel) // The level was validated when the file was loaded.
	}
	p.warnings.Log(n.logger, n.retention.InForce())
	now := time.Now()
	n.loaded.Store(&now)
	n.monitor.SetReloadError(nil)
	n.metrics.reloadSuccessful.Set(1)
	n.metrics.reloadTime.Set(float64(now.UnixMilli()) / 1000)
}

// watchConfig calls f with the current file, and with the new file after each reload.
func (n *Node) watchConfig(f func(*config.File)) {
	n.reload.Lock()
	defer n.reload.Unlock()
	f(n.file.Load())
	n.onReload = append(n.onReload, f)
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

func (n *Node) serveReload(w http.ResponseWriter, r *http.Request) {
	changed, err := n.reloadFiles(requested)
	audit.NameChangedUsers(r.Context(), changed)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if keys := n.monitor.RestartNeeded(); keys != "" {
		fmt.Fprintf(w, "Changes of these keys need a restart: %s.\n", keys)
	}
	if rules := n.ruling.Load(); rules != nil {
		if held := rules.HeldFiles(); held != "" {
			fmt.Fprintln(w, held)
		}
	}
}

func (n *Node) serveQuit(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "Barograph %s stops. Goodbye.\n", version.Version)
	n.quit()
}

// preparedFile is a valid configuration that is ready to be applied.
type preparedFile struct {
	*config.File
	applyAlerting func()
	warnings      *config.Warnings
}

// loadFile reads the configuration file and the files that it names. It changes nothing, and returns a panic as an error.
func (n *Node) loadFile() (_ *preparedFile, err error) {
	defer yamlfile.Recover(n.cfg.ConfigFile, &err)

	f, err := n.cfg.Load(n.scopes)
	if err != nil {
		return nil, err
	}
	if err := f.CheckRetentionRules(n.retention.RuleLimit(n.cfg.RetentionSettings(f))); err != nil {
		return nil, err
	}
	return n.prepare(f)
}

// loadSuccessor is loadFile for a file that must be able to replace the one in force.
func (n *Node) loadSuccessor(kind reloadKind) (f *preparedFile, err error) {
	defer yamlfile.Recover(n.cfg.ConfigFile, &err)

	f, err = n.loadFile()
	if err == nil {
		err = n.file.Load().CheckSuccessor(f.File, n.hadUsers.Load())
	}
	if err == nil && kind != requested {
		err = n.file.Load().CheckUnattended(f.File)
	}
	return f, err
}

// prepare builds the clients for a file's Alertmanagers, and finds its warnings.
func (n *Node) prepare(f *config.File) (*preparedFile, error) {
	warnings := n.cfg.FindWarnings(f)
	warnings.Mistakes = append(warnings.Mistakes, problems.MuteWarnings(f)...)

	applyAlerting, err := n.notifier.Prepare(f.Alertmanagers(), f.ExternalLabels())
	if err != nil {
		return nil, err
	}
	return &preparedFile{File: f, applyAlerting: applyAlerting, warnings: warnings}, nil
}
