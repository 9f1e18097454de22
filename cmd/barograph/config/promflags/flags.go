package promflags

import (
	"fmt"
	"strings"
)

// A flag is one that Prometheus has and serve does not.
type flag struct {
	// name is a prefix if it ends in a dot.
	name string
	// ours is the flag of serve for the same purpose, if there is one. Otherwise instead says what to do.
	ours, instead string
}

const (
	pathFlag        = "storage.tsdb.path"
	sizeFlag        = "storage.tsdb.retention.size"
	remoteWriteFlag = "web.enable-remote-write-receiver"
	otlpFlag        = "web.enable-otlp-receiver"
	// retentionPrefix begins the names of all flags for the retention.
	retentionPrefix = "storage.tsdb.retention"
)

var flags = []flag{
	{name: pathFlag, ours: "storage.path"},
	{name: "storage.tsdb.retention", ours: "storage.retention"},
	{name: "storage.tsdb.retention.time", ours: "storage.retention"},
	{name: sizeFlag, ours: "storage.retention-size"},
	{name: "storage.tsdb.", instead: "remove it, since the storage works differently"},
	{name: "storage.remote.", instead: "remove it; the limits of remote read are under barograph.query in the configuration file"},
	{name: "storage.agent.", instead: "remove it, since there is no agent mode"},
	{name: "agent", instead: "remove it, since there is no agent mode"},
	{name: remoteWriteFlag, instead: "remove it, since a node accepts remote write from every client that may write"},
	{name: "web.remote-write-receiver.", instead: "remove it, since both versions of remote write are always accepted"},
	{name: otlpFlag, instead: "remove it, since a node accepts OTLP from every client that may write"},
	{name: "web.read-timeout", instead: "set barograph.web.body_timeout and idle_timeout in the configuration file"},
	{name: "web.cors.origin", instead: "remove it, since pages of other sites can't use the API"},
	{name: "web.page-title", instead: "remove it"},
	{name: "web.user-assets", instead: "remove it"},
	{name: "web.max-notifications-subscribers", instead: "remove it"},
	{name: "web.search.", instead: "remove it"},
	{name: "web.console.", instead: "remove it, since there are no consoles"},
	{name: "alertmanager.", instead: "remove it, since each Alertmanager has its own queue, and its timeout is in the configuration file"},
	{name: "rules.alert.for-outage-tolerance", instead: "remove it, since alerts keep their state after a restart. See --rules.catch-up"},
	{name: "rules.alert.for-grace-period", instead: "remove it, since alerts keep their state after a restart. See --rules.alert.grace"},
	{name: "scrape.", instead: "remove it, since there are no such settings for scrapes"},
	{name: "auto-gomaxprocs", instead: "remove it, since a node always follows the CPU limit of its container"},
	{name: "auto-gomemlimit", instead: "remove it, since a node always follows the memory limit of its container"},
	{name: "auto-gomemlimit.", instead: "set GOMEMLIMIT"},
}

// switches are the flags above that take no value.
var switches = []string{
	"agent", "auto-gomaxprocs", "auto-gomemlimit", remoteWriteFlag, otlpFlag,
	"storage.tsdb.no-lockfile", "storage.tsdb.wal-compression", "storage.tsdb.allow-overlapping-blocks",
	"storage.tsdb.allow-overlapping-compaction", "storage.agent.no-lockfile", "storage.agent.wal-compression",
	"storage.agent.checkpoint-from-in-memory-series", "scrape.adjust-timestamps", "alertmanager.drain-notification-queue-on-shutdown",
}

// find returns the entry for a flag, which may be negated with "no-".
func find(name string) (flag, bool) {
	name = strings.TrimPrefix(name, "no-")
	if name == "alertmanager.config.file" || name == "alertmanager.trusted-origin" { // Our own, although they have a prefix of Prometheus' flags.
		return flag{}, false
	}
	for _, f := range flags {
		if name == f.name || strings.HasSuffix(f.name, ".") && strings.HasPrefix(name, f.name) {
			return f, true
		}
	}
	return flag{}, false
}

// Advice returns what to do instead of a flag of Prometheus, and "" for other flags.
func Advice(name string) string {
	f, ok := find(name)
	switch {
	case !ok:
		return ""
	case f.ours != "":
		f.instead = "write --" + f.ours
	}
	return fmt.Sprintf("--%s is a Prometheus flag: %s", name, f.instead)
}
