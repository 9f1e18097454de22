package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
)

// A node applies some settings on behalf of its whole cluster, or to its share of common work, such as targets, rule groups, pushed
// groups and partitions of remote write. All nodes should have the same values for those. Each flag and key is in one of the
// lists below, by its own name or else that of its section; a test checks that.

// Running has the settings that a node runs with.
type Running struct {
	Flags *Flags
	// AtStart is the section barograph as of the start, with the flags that override it. File is the one in force.
	AtStart *Barograph
	File    *File
}

// comparedSettings are those of which nodes compare digests. A value of nil differs from no other.
var comparedSettings = map[string]func(r Running) any{
	"--cluster.shards": func(r Running) any {
		if r.Flags.Cluster.Shards == 0 { // Nodes that join need none.
			return nil
		}
		return r.Flags.Cluster.Shards
	},
	"--enable-feature":              func(r Running) any { return slices.Compact(slices.Sorted(slices.Values(r.Flags.EnabledFeatures()))) },
	"--rules.alert.grace":           func(r Running) any { return []any{r.Flags.Rules.Grace, r.Flags.Rules.GraceGiven} },
	"--rules.alert.resend-delay":    func(r Running) any { return r.Flags.Rules.ResendDelay },
	"--rules.catch-up":              func(r Running) any { return r.Flags.Rules.CatchUp },
	"--storage.out-of-order-window": func(r Running) any { return r.Flags.Storage.OutOfOrderWindow },
	"--storage.wal-sync":            func(r Running) any { return r.Flags.Storage.WALSync },

	"alerting":                func(r Running) any { return r.File.Alerting },
	"global":                  func(r Running) any { return r.File.Global.shared() },
	"otlp":                    func(r Running) any { return r.File.OTLP },
	"receive_relabel_configs": func(r Running) any { return r.File.Receive },
	"remote_write":            func(r Running) any { return r.File.RemoteWrite },
	"scrape_configs":          func(r Running) any { return r.File.ScrapeConfigs },

	"barograph.access":                   func(r Running) any { return r.File.Barograph.Access },
	"barograph.follow":                   func(r Running) any { return r.File.Barograph.Follow },
	"barograph.ha":                       func(r Running) any { return r.File.Barograph.HA.shared(r.AtStart.HA) },
	"barograph.limits.future_tolerance":  func(r Running) any { return r.AtStart.Limits.MaxFuture() },
	"barograph.limits.histogram_buckets": func(r Running) any { return r.File.Barograph.Limits.inForce().HistogramBuckets },
	"barograph.limits.label_name_bytes":  func(r Running) any { return r.File.Barograph.Limits.inForce().LabelNameBytes },
	"barograph.limits.label_value_bytes": func(r Running) any { return r.File.Barograph.Limits.inForce().LabelValueBytes },
	"barograph.limits.labels_per_series": func(r Running) any { return r.File.Barograph.Limits.inForce().LabelsPerSeries },
	"barograph.notifications.enabled":    func(r Running) any { return r.File.Barograph.Notifications.Off() },
	"barograph.push":                     func(r Running) any { return r.File.Barograph.Push.inForce() },
	"barograph.query.lookback_delta":     func(r Running) any { return r.AtStart.Query.lookbackDelta() },
	"barograph.region_label":             func(r Running) any { return r.File.RegionLabel() },
	"barograph.regions":                  func(r Running) any { return r.File.Barograph.Regions },
	"barograph.remote_write.enabled":     func(r Running) any { return isOff(r.File.Barograph.RemoteWrite.Enabled) },
	"barograph.scrape.nodes":             func(r Running) any { return r.File.Barograph.Scrape.Nodes },
}

// reportedSettings are shared too, but are compared elsewhere. Each has the ID of the problem that reports a difference.
var reportedSettings = map[string]string{
	"--alertmanager.config.file":   "alertmanager-differs",
	"--cluster.hold-time":          "settings-differ",
	"--cluster.name":               "cluster-renamed",
	"--cluster.region":             "node-region",
	"--cluster.replication-factor": "factor-differs",
	"--query.lookback-delta":       "settings-differ",
	"--storage.retention":          "retention-differs",
	"--storage.retention-size":     "retention-differs",

	"global.external_labels": "external-labels-differ",
	"rule_files":             "rule-files-differ",
	"scrape_config_files":    "config-differs",
	"storage":                "retention-differs",

	"barograph.backup":          "settings-differ",
	"barograph.global_rules":    "rule-files-differ",
	"barograph.retention":       "retention-differs",
	"barograph.retention.rules": "retention-rules-differ",
}

// localSettings concern only the node itself, its machine, or the requests that it receives. One node may enable a feature for
// operators, or hold an upgrade back, on purpose. Keys that have no effect are here too.
var localSettings = strings.Fields(`
	--alertmanager.trusted-origin
	--cluster.advertise-host --cluster.bootstrap-expect --cluster.detach --cluster.disk-stall-timeout --cluster.finalize
	--cluster.gossip-address --cluster.gossip-key-file --cluster.join --cluster.move-rate --cluster.outbox-size --cluster.rpc-address
	--cluster.tls-ca-file --cluster.tls-cert-file --cluster.tls-key-file --cluster.tls-server-name --cluster.weight --cluster.zone
	--cluster.key-file --cluster.trusted-network
	--config.auto-reload --config.auto-reload-interval --config.barograph-file --config.file
	--log.format --log.level --node.name --otlp.grpc.listen-address --push.listen-address
	--query.cache-bytes --query.max-concurrency --query.max-samples --query.timeout --rules.max-concurrent-evals
	--storage.chunk-memory --storage.path --storage.retention-confirm
	--web.config.file --web.enable-admin-api --web.enable-lifecycle --web.external-url --web.listen-address --web.max-connections
	--web.open-access --web.route-prefix

	global.query_log_file global.query_max_duration global.query_max_samples_read global.query_max_series global.scrape_failure_log_file
	remote_read runtime tracing

	barograph.blocked_queries barograph.ha.keep_bytes barograph.problems barograph.self_scrape barograph.ui barograph.web
	barograph.limits.active_series barograph.limits.body_bytes barograph.limits.body_time barograph.limits.decoded_bytes
	barograph.limits.exemplars_per_request barograph.limits.import_bytes barograph.limits.in_flight_bytes
	barograph.limits.metadata_bytes barograph.limits.metadata_per_request
	barograph.limits.new_series_burst barograph.limits.new_series_per_second
	barograph.query.cache_bytes barograph.query.max_bytes barograph.query.max_concurrency barograph.query.max_depth
	barograph.query.max_length barograph.query.max_memory barograph.query.max_points barograph.query.max_query_bytes
	barograph.query.max_queued barograph.query.max_regex_length barograph.query.max_regex_size barograph.query.max_samples
	barograph.query.max_series barograph.query.max_subquery_points barograph.query.max_subquery_steps barograph.query.timeout
`)

// shared leaves out the keys that are local, and the external labels, which have a problem of their own.
func (g Global) shared() Global {
	g.ExternalLabels = nil
	g.QueryMaxDuration, g.QueryMaxSamplesRead, g.QueryMaxSeries = 0, 0, 0
	return g
}

// The following methods fill in defaults, so that a setting which is left out equals one that is spelled out.

// shared leaves out the value that depends on the node's memory.
func (h HA) shared(atStart HA) []any {
	opts := atStart.Options()
	opts.Settings = h.Settings()
	opts.EnsureDefaults()
	return []any{atStart.Enabled, opts.ClusterLabel, opts.ReplicaLabel, opts.Failover, opts.Update, opts.MaxClusters}
}

func (p Push) inForce() push.Settings {
	settings := p.Settings()
	settings.EnsureDefaults()
	return settings
}

func (l Limits) inForce() limit.Options {
	opts := l.Options()
	opts.EnsureDefaults()
	return opts
}

// MaxFuture returns FutureTolerance, or its default if that is not set.
func (l Limits) MaxFuture() time.Duration {
	opts := ingest.Options{MaxFuture: time.Duration(l.FutureTolerance)}
	opts.EnsureDefaults()
	return opts.MaxFuture
}

func (q Query) lookbackDelta() time.Duration {
	return cmp.Or(time.Duration(q.LookbackDelta), 5*time.Minute)
}

func isOff(enabled *bool) bool { return enabled != nil && !*enabled }

// ComparedSettings returns the names under which Digests returns values, in order.
func ComparedSettings() []string { return slices.Sorted(maps.Keys(comparedSettings)) }

// Digests returns a digest of each setting that all nodes should share, by its name, or zero if the node is content with any value.
// They cover neither secrets, nor comments, nor the paths of files.
func (r Running) Digests() map[string]uint64 {
	digests := make(map[string]uint64, len(comparedSettings))
	for name, valueOf := range comparedSettings {
		digests[name] = 0
		if value := valueOf(r); value != nil {
			digests[name] = portableDigest(value)
		}
	}
	return digests
}

// portableDigest is like digest, but the same on machines that keep their files in different places. It is never zero.
func portableDigest(v any) uint64 {
	text, _ := yaml.Marshal(v) // File.String marshals the same types.
	sum, _ := strconv.ParseUint(digest(withoutPaths(parsed(text))), 16, 64)
	return max(sum, 1)
}

// withoutPaths removes the keys that name files from parsed YAML.
func withoutPaths(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key, value := range v {
			if key == "files" || strings.HasSuffix(key, "_file") {
				delete(v, key)
				continue
			}
			withoutPaths(value)
		}
	case []any:
		for _, item := range v {
			withoutPaths(item)
		}
	}
	return v
}

// IsClassified reports whether it is known if the nodes of a cluster should share a flag, or the key with a path.
func IsClassified(name string) bool {
	for {
		if comparedSettings[name] != nil || reportedSettings[name] != "" || slices.Contains(localSettings, name) {
			return true
		}
		parent, _, found := strings.CutLast(name, ".")
		if !found || strings.HasPrefix(name, "--") {
			return false
		}
		name = parent
	}
}
