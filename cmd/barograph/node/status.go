package node

import (
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	gometrics "runtime/metrics"
	"slices"
	"strconv"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

// status returns the functions and values for the API's status pages.
func (n *Node) status() api.Status {
	return api.Status{
		Config:        func() string { return n.file.Load().WithRetention(n.retention.InForce()).String() },
		Flags:         n.effectiveFlags,
		ChangedFlags:  n.cfg.Changed(),
		Runtime:       n.runtimeInfo,
		Build:         buildInfo(),
		RulesHere:     n.rulesHere,
		Features:      n.features,
		Notifications: n.monitor.Notifications,
		Gatherer:      n.gatherer,
	}
}

// effectiveFlags returns the values in force by the names of their flags.
func (n *Node) effectiveFlags() map[string]string {
	options := n.options
	options.Retention.Retention = n.retention.InForce()
	options.Retention.Size = config.Bytes(n.retention.MaxBytes())
	return n.cfg.Effective(options, n.memory, n.external.String())
}

func buildInfo() api.BuildInfo {
	return api.BuildInfo{
		Barograph: version.Version, Revision: version.GetRevision(), Branch: version.Branch,
		BuildUser: version.BuildUser, BuildDate: version.BuildDate, GoVersion: version.GoVersion,
	}
}

// rulesHere reports whether no rule group comes from a file.
func (n *Node) rulesHere() bool {
	r := n.ruling.Load()
	return r != nil && len(r.Managed("")) == len(r.Status())
}

func (n *Node) runtimeInfo() (api.RuntimeInfo, error) {
	cwd, err := os.Getwd()
	if err != nil {
		cwd = "<error retrieving current working directory>"
	}
	host, err := os.Hostname()
	if err != nil {
		host = "<error retrieving hostname>"
	}
	return api.RuntimeInfo{
		StartTime:           n.started,
		CWD:                 cwd,
		Hostname:            host,
		ServerTime:          n.clock.Now().UTC(),
		ReloadConfigSuccess: !n.monitor.ReloadFailed(),
		LastConfigTime:      *n.loaded.Load(),
		CorruptionCount:     n.corruptions.Load(),
		GoroutineCount:      runtime.NumGoroutine(),
		GOMAXPROCS:          runtime.GOMAXPROCS(0),
		GOMEMLIMIT:          debug.SetMemoryLimit(-1),
		GOGC:                gcPercent(),
		GODEBUG:             os.Getenv("GODEBUG"),
		StorageRetention:    n.retention.InForce().String(),
	}, nil
}

// gcPercent reads the percentage from the runtime's metrics, since no function returns it.
func gcPercent() string {
	s := []gometrics.Sample{{Name: "/gc/gogc:percent"}}
	gometrics.Read(s)
	if s[0].Value.Kind() != gometrics.KindUint64 {
		return ""
	}
	return strconv.FormatUint(s[0].Value.Uint64(), 10)
}

// features returns Prometheus' features by category, and whether each is enabled.
func (n *Node) features() map[string]map[string]bool {
	queries := map[string]bool{}
	for _, name := range querier.Features() {
		queries[name] = slices.Contains(n.cfg.EnabledFeatures(), name)
	}
	return map[string]map[string]bool{"promql": queries}
}

func (n *Node) walReplay() api.WALReplay {
	var status api.WALReplay
	if segments := n.replay.Load(); segments != nil {
		status = *segments
	}
	if r := n.monitor.Replay(); r != nil {
		status.Percent, status.RemainingSeconds = r.Percent, int(r.Remaining.Seconds())
	}
	return status
}

// serveReplay answers while the node starts and the API is not there yet.
func (n *Node) serveReplay(w http.ResponseWriter, _ *http.Request) {
	envelope.Respond(w, n.walReplay())
}
