package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/wal"
)

// Flags is the command line of a node. The zero value is a node on the default addresses with its data in ./data.
// A flag overrides the configuration file.
type Flags struct {
	// ConfigFile is the path of the configuration file; empty is none.
	ConfigFile string
	// BarographFile is the path of a file with the section barograph, which ConfigFile then lacks; empty is none.
	BarographFile string
	// AlertmanagerFile is the path of alertmanager.yml; empty turns the built-in Alertmanager off.
	AlertmanagerFile string
	// TrustedOrigins are the web pages that may use its API.
	TrustedOrigins Origins
	// AutoReload reloads the configuration when its files change, which is checked every AutoReloadInterval.
	AutoReload         bool
	AutoReloadInterval Duration
	// Name of the node; default the host's name.
	Name string

	Storage StorageFlags
	Web     WebFlags
	Push    PushFlags
	// OTLPAddresses serve OTLP over gRPC.
	OTLPAddresses []string
	Cluster       ClusterFlags
	Rules         RulesFlags
	// Query holds what was given on the command line, else zero values.
	Query Query
	// Features are the names given to --enable-feature, each entry a comma-separated list.
	Features []string

	// Values has the text of every flag by its name, for status/flags.
	Values map[string]string

	// given records the flags that were set, even to an empty value, as happens with an unset shell variable.
	given struct {
		configFile, webConfigFile, pushAddress, zeroRetention bool
		openAccess, trustedNetwork                            bool   // on the command line, and not by their variables
		retentionSize                                         string // as it is written
	}
}

// StorageFlags is the part of Flags that names and bounds the data directory.
type StorageFlags struct {
	// Path of the data directory; default ./data.
	Path string
	// Retention of raw samples and of windows; what is not set is left to the configuration file.
	Retention RetentionTimes
	// RetentionSize of the data on disk; 0 leaves it to the configuration file, unless the command line says 0.
	RetentionSize Bytes
	// RetentionConfirm names a retention that applies at once, although it deletes data.
	RetentionConfirm RetentionConfirmation
	// Prometheus has the flags of a command line in Prometheus' form. The configuration file overrides them.
	Prometheus PrometheusRetention
	// WALSync is batch, interval or off; default batch.
	WALSync string
	// OutOfOrderWindow is how far a sample may lie behind the newest of its series; 0 is the whole
	// retention.
	OutOfOrderWindow Duration
	// ChunkMemory is the memory for closed chunks that are not flushed yet; 0 derives it from the memory limit.
	ChunkMemory Bytes
}

// WebFlags is the part of Flags for the HTTP server.
type WebFlags struct {
	// ListenAddresses of the HTTP server; default :11013.
	ListenAddresses []string
	// ConfigFile is the exporter-toolkit's file with TLS and users; empty is neither.
	ConfigFile string
	// MaxConnections of each HTTP server; 0 leaves it to the configuration file.
	MaxConnections int
	// OpenAccess serves everybody while the node has no users, and has had none.
	OpenAccess bool
	// Visitors is what other machines may do otherwise. Only a command line in Prometheus' form sets it.
	Visitors access.Visitors
	// EnableLifecycle answers POST /-/reload and /-/quit.
	EnableLifecycle bool
	// EnableAdminAPI answers POST /api/v1/admin/..., and what changes the cluster.
	EnableAdminAPI bool
	// RoutePrefix is a path under which everything is served besides / and /prometheus; default that of
	// ExternalURL.
	RoutePrefix string
	// ExternalURL is where the node is reached, for links in alerts and templates; default made of Name
	// and the first port.
	ExternalURL string
}

// PushFlags is the part of Flags for what is pushed.
type PushFlags struct {
	// ListenAddresses take pushes as a Pushgateway does; empty is none. Default: port 9091 of each host in Web.ListenAddresses, if a job
	// scrapes that port of this machine and it is free.
	ListenAddresses []string
}

// RulesFlags is the part of Flags for the evaluation of rules.
type RulesFlags struct {
	// ResendDelay is after what time Alertmanagers are told of an alert again; default 1m.
	ResendDelay Duration
	// MaxConcurrentEvals is how many groups are evaluated at once; default 16.
	MaxConcurrentEvals int
	// CatchUp bounds how late a timestamp is still evaluated; default 1h.
	CatchUp Duration
	// Grace is how long after an outage samples are waited for, and alerts that are not found are held; default 5m.
	Grace Duration
	// GraceGiven is set if Grace is not the default, but was given. A backlog cannot extend it then.
	GraceGiven bool
}

// ClusterFlags is the part of Flags for a node that is one of several.
type ClusterFlags struct {
	// Name of the cluster; empty is a node on its own. Clusters of different names never meet.
	Name string
	// Detach lets a member's data directory run without Name.
	Detach bool
	// Join are gossip addresses of any members; empty founds a region.
	Join []string
	// GossipAddress and RPCAddress to listen on; default :11015 and :11014.
	GossipAddress, RPCAddress string
	// AdvertiseHost is where others reach this node; default what it listens on, or else an address of
	// the machine.
	AdvertiseHost string
	// Region and Zone the node is in; default "default" and none.
	Region, Zone string
	// Weight is the node's share of the shards relative to the others'; default 1.
	Weight uint32
	// ReplicationFactor is how many replicas each shard is to have, if there are as many nodes; 0 leaves it as it is, and
	// is 3 for a new region.
	ReplicationFactor int
	// Shards is the number of shards of a new cluster and of its data directories; 0 is that of the data directory, which
	// is 256 for a new one.
	Shards int
	// HoldTime is how long a dead node keeps its place; 0 leaves it as it is, and it is 5m at first.
	HoldTime Duration
	// DiskStallTimeout is how long the disk may stall before the node exits; default 1m. 0 is never.
	DiskStallTimeout OptionalDuration
	// BootstrapExpect is how many nodes see each other before the region is founded.
	BootstrapExpect int
	// KeyFile has the cluster key, by which nodes recognize each other. Certificates and a gossip key can take its place.
	KeyFile                                                          string
	TLSCertFile, TLSKeyFile, TLSCAFile, TLSServerName, GossipKeyFile string
	// TrustedNetwork lets the node start with neither, although other machines can reach its ports.
	TrustedNetwork bool
	// MoveRate is how many bytes a second are copied to this node; default 64MiB.
	MoveRate Bytes
	// OutboxSize is how many bytes are kept for each node that can't take them; default 8GiB.
	OutboxSize Bytes
	// Finalize is FinalizeManually if an upgrade is only finalized on request. It also applies to a standalone node.
	Finalize string
	// ReplaceByName lets an empty node replace a dead one with its name, at any address; see ReadEnvironment.
	ReplaceByName bool
	// ConfirmUpgrade is the value of upgrade.ConfirmVariable.
	ConfirmUpgrade string
}

// Register defines the flags on a command; they are in the Flags once the command line was parsed.
func (c *Flags) Register(cmd *kingpin.CmdClause) {
	cmd.Flag("config.file", "Configuration file in the format of prometheus.yml. Barograph's own keys go in its barograph section.").
		PlaceHolder("FILE").IsSetByUser(&c.given.configFile).StringVar(&c.ConfigFile)
	cmd.Flag("config.barograph-file", "File that has the barograph section, for when another program writes --config.file.").
		PlaceHolder("FILE").StringVar(&c.BarographFile)
	cmd.Flag("alertmanager.config.file", "Send notifications with the built-in Alertmanager, configured by this file in the format of alertmanager.yml.").
		PlaceHolder("FILE").StringVar(&c.AlertmanagerFile)
	cmd.Flag("alertmanager.trusted-origin", "Origin of a web page that may use the API of the built-in Alertmanager, such as http://karma.example.org:8080. Can be repeated.").
		PlaceHolder("ORIGIN").SetValue(&c.TrustedOrigins)
	cmd.Flag("config.auto-reload", "Reload the configuration when it changes, or a rule file or secret that it names.").
		BoolVar(&c.AutoReload)
	cmd.Flag("config.auto-reload-interval", "How often --config.auto-reload checks the files.").
		Default("30s").SetValue(&c.AutoReloadInterval)
	cmd.Flag("node.name", "Name of this node. Default: the hostname.").
		PlaceHolder("NAME").StringVar(&c.Name)

	cmd.Flag("storage.path", "Data directory.").Default("./data").StringVar(&c.Storage.Path)
	cmd.Flag("storage.retention", "How long to keep raw samples, optionally followed by downsampling tiers of 5m, 15m or 1h. For example, 30d,5m:1y keeps raw samples for 30 days and a 5-minute resolution for a year. Default: barograph.retention, or the recorded retention, or 30d.").
		PlaceHolder("DURATION[,WIDTH:DURATION]...").SetValue(retentionFlag{&c.Storage.Retention, &c.given.zeroRetention})
	cmd.Flag("storage.retention-size", "Maximum size of the data on disk. The oldest data is deleted first. 0 lifts the limit. Default: barograph.retention.size, or the recorded size, or no limit.").
		PlaceHolder("SIZE").SetValue(sizeFlag{&c.Storage.RetentionSize, &c.given.retentionSize})
	cmd.Flag("storage.retention-confirm", "Apply a shorter retention at once, if it is this one. The value is written like that of --storage.retention, or is a size or a percentage, or both with a comma between them.").
		PlaceHolder("VALUE").SetValue(&c.Storage.RetentionConfirm)
	cmd.Flag("storage.wal-sync", "When to sync the write-ahead log to disk: batch (before a write is acknowledged), interval (within a second after it) or off (left to the operating system).").
		Default("batch").EnumVar(&c.Storage.WALSync, "batch", "interval", "off")
	cmd.Flag("storage.out-of-order-window", "How much older a sample may be than the newest sample of its series. Default: the longest retention.").
		PlaceHolder("DURATION").SetValue(&c.Storage.OutOfOrderWindow)
	cmd.Flag("storage.chunk-memory", "Memory for full chunks that have not been flushed yet. Chunks that do not fit are spilled to disk. Default: 1/16 of the memory limit up to 32MiB, and more above a limit of 6GiB.").
		PlaceHolder("SIZE").SetValue(&c.Storage.ChunkMemory)

	cmd.Flag("web.listen-address", "Address to listen on for the HTTP API and the web UI. Can be repeated.").
		Default(":11013").StringsVar(&c.Web.ListenAddresses)
	cmd.Flag("web.config.file", "File that configures TLS and basic authentication, in the exporter-toolkit format.").
		PlaceHolder("FILE").IsSetByUser(&c.given.webConfigFile).StringVar(&c.Web.ConfigFile)
	cmd.Flag("web.open-access", "Let everybody who can reach the node read, write and change everything, unless it or its cluster has users, or it has had any. Default: $"+OpenAccessVariable+", or else a node without users serves only its own machine.").
		IsSetByUser(&c.given.openAccess).BoolVar(&c.Web.OpenAccess)
	cmd.Flag("web.max-connections", "Maximum number of simultaneous connections. Default: barograph.web.max_connections.").
		PlaceHolder("N").IntVar(&c.Web.MaxConnections)
	cmd.Flag("web.enable-lifecycle", "Enable reload and shutdown over HTTP (POST /-/reload and POST /-/quit).").
		BoolVar(&c.Web.EnableLifecycle)
	cmd.Flag("web.enable-admin-api", "Enable the admin API (/api/v1/admin/...), and the endpoints behind barograph cluster drain, remove, recover, acknowledge-loss, regroup, finalize, promote and demote.").
		BoolVar(&c.Web.EnableAdminAPI)
	cmd.Flag("web.route-prefix", "Path prefix under which all endpoints are served, in addition to / and /prometheus. Default: the path of --web.external-url.").
		PlaceHolder("PATH").StringVar(&c.Web.RoutePrefix)
	cmd.Flag("web.external-url", "URL at which users reach the node, for links in alerts and the web UI behind a proxy. Default: derived from the node's name and port.").
		PlaceHolder("URL").StringVar(&c.Web.ExternalURL)

	cmd.Flag("push.listen-address", "Address of an additional, Pushgateway-compatible port. Can be repeated, and an empty value disables it. Default: port 9091 on each host in --web.listen-address, if a scrape job targets that port on this machine.").
		PlaceHolder("ADDRESS").IsSetByUser(&c.given.pushAddress).StringsVar(&c.Push.ListenAddresses)

	cmd.Flag("otlp.grpc.listen-address", "Address at which OTLP is received over gRPC, usually :4317. Can be repeated. Default: none.").
		PlaceHolder("ADDRESS").StringsVar(&c.OTLPAddresses)

	cmd.Flag("cluster.name", "Name of the cluster. Without it, the node is standalone.").
		PlaceHolder("NAME").StringVar(&c.Cluster.Name)
	cmd.Flag("cluster.detach", "Start as a standalone node although the data directory belongs to a member of a running cluster. It is needed only once.").
		BoolVar(&c.Cluster.Detach)
	cmd.Flag("cluster.join", "Comma-separated gossip addresses of any cluster members, as HOST:PORT or dns+NAME[:PORT]. Can be repeated. Without it, the node bootstraps a new cluster.").
		PlaceHolder("ADDRESSES").StringsVar(&c.Cluster.Join)
	cmd.Flag("cluster.gossip-address", "Address to listen on for gossip, over UDP and TCP.").
		Default(":11015").StringVar(&c.Cluster.GossipAddress)
	cmd.Flag("cluster.rpc-address", "Address to listen on for writes, queries and Raft traffic from other nodes.").
		Default(":11014").StringVar(&c.Cluster.RPCAddress)
	cmd.Flag("cluster.advertise-host", "Host at which other nodes reach this one. Default: the host of the gossip address, else the address of the last run, else a private address of the machine.").
		PlaceHolder("HOST").StringVar(&c.Cluster.AdvertiseHost)
	cmd.Flag("cluster.region", "Region (data centre) that the node runs in.").
		Default("default").StringVar(&c.Cluster.Region)
	cmd.Flag("cluster.zone", "Failure domain within the region. The replicas of each shard are spread across zones.").
		PlaceHolder("NAME").StringVar(&c.Cluster.Zone)
	cmd.Flag("cluster.weight", "The node's share of the shards, relative to the weights of the other nodes.").
		Default("1").Uint32Var(&c.Cluster.Weight)
	cmd.Flag("cluster.replication-factor", "Number of replicas of each shard, provided that there are enough nodes. The value of most nodes takes effect. Default: unchanged, or 3 in a new cluster.").
		PlaceHolder("N").IntVar(&c.Cluster.ReplicationFactor)
	cmd.Flag("cluster.shards", "Number of shards in a new cluster. It must be a power of two, at most 4096, and cannot be changed later. Nodes that join adopt the cluster's value. Default: 256.").
		PlaceHolder("N").IntVar(&c.Cluster.Shards)
	cmd.Flag("cluster.hold-time", "How long a node may be down before other nodes take over its shards. The value of most nodes takes effect. Default: unchanged, or 5m after a start of all nodes.").
		PlaceHolder("DURATION").SetValue(&c.Cluster.HoldTime)
	cmd.Flag("cluster.disk-stall-timeout", "How long the disk may stall before the node exits, provided that the other nodes can do without it. At least 20s; 0 disables the exit. Default: 1m.").
		PlaceHolder("DURATION").SetValue(&c.Cluster.DiskStallTimeout)
	cmd.Flag("cluster.bootstrap-expect", "Number of nodes that must discover each other before one of them bootstraps the cluster. Default: 1 without --cluster.join; with it, the node only joins an existing cluster.").
		PlaceHolder("N").IntVar(&c.Cluster.BootstrapExpect)
	cmd.Flag("cluster.key-file", "File with the cluster key, which authenticates and encrypts all traffic between nodes. barograph key new makes one. During a rotation it has several, one per line: the first is used, and all are accepted.").
		PlaceHolder("FILE").StringVar(&c.Cluster.KeyFile)
	cmd.Flag("cluster.trusted-network", "Start without a cluster key, although anybody who can reach the RPC and gossip ports can then join the cluster. Default: $"+TrustedNetworkVariable+".").
		IsSetByUser(&c.given.trustedNetwork).BoolVar(&c.Cluster.TrustedNetwork)
	cmd.Flag("cluster.tls-cert-file", "PEM certificate that the node presents to other nodes. Together with a gossip key, it takes the place of the cluster key.").
		PlaceHolder("FILE").StringVar(&c.Cluster.TLSCertFile)
	cmd.Flag("cluster.tls-key-file", "PEM private key for --cluster.tls-cert-file.").
		PlaceHolder("FILE").StringVar(&c.Cluster.TLSKeyFile)
	cmd.Flag("cluster.tls-ca-file", "PEM certificates of the CA that signs the certificates of all nodes.").
		PlaceHolder("FILE").StringVar(&c.Cluster.TLSCAFile)
	cmd.Flag("cluster.tls-server-name", "Name that the certificates of all nodes must be issued for. Default: any name is accepted.").
		PlaceHolder("NAME").StringVar(&c.Cluster.TLSServerName)
	cmd.Flag("cluster.gossip-key-file", "File of base64-encoded gossip encryption keys, one per line. The first key encrypts, and all keys decrypt. It goes with --cluster.tls-cert-file.").
		PlaceHolder("FILE").StringVar(&c.Cluster.GossipKeyFile)
	cmd.Flag("cluster.move-rate", "Maximum bytes per second that the node copies from other nodes, for shard moves and anti-entropy repair combined.").
		Default("64MiB").SetValue(&c.Cluster.MoveRate)
	cmd.Flag("cluster.outbox-size", "Disk space for hinted handoff (the outbox), per unavailable node. When it is full, the oldest hints are dropped, and repair restores those samples later.").
		Default("8GiB").SetValue(&c.Cluster.OutboxSize)
	cmd.Flag("cluster.finalize", "When an upgrade becomes irreversible: a day after the last node was upgraded (auto), or only with barograph cluster finalize (manual). Also applies to a standalone node. Default: auto.").
		PlaceHolder("MODE").EnumVar(&c.Cluster.Finalize, "auto", FinalizeManually)

	cmd.Flag("query.timeout", "Maximum time that a query may take. Default: barograph.query.timeout, or 2m.").
		PlaceHolder("DURATION").SetValue(&c.Query.Timeout)
	cmd.Flag("query.max-samples", "Maximum number of samples that a query may hold in memory. Default: barograph.query.max_samples, or as many as fit in the memory limit of a query.").
		PlaceHolder("N").IntVar(&c.Query.MaxSamples)
	cmd.Flag("query.max-concurrency", "Maximum number of concurrent queries. Default: barograph.query.max_concurrency, or twice the number of cores, and at least 4.").
		PlaceHolder("N").IntVar(&c.Query.MaxConcurrency)
	cmd.Flag("query.lookback-delta", "How far back an instant selector looks for a sample. Default: barograph.query.lookback_delta, or 5m.").
		PlaceHolder("DURATION").SetValue(&c.Query.LookbackDelta)
	cmd.Flag("query.cache-bytes", "Size of the result cache for range queries. 0 disables it. Default: barograph.query.cache_bytes, or 1/32 of the memory limit up to 256MiB, and more above a limit of 6GiB.").
		PlaceHolder("SIZE").SetValue(&c.Query.CacheBytes)

	cmd.Flag("rules.alert.resend-delay", "Minimum time before an alert is sent to Alertmanager again.").
		Default("1m").SetValue(&c.Rules.ResendDelay)
	cmd.Flag("rules.max-concurrent-evals", "Maximum number of rule groups that the node evaluates concurrently.").
		Default("16").IntVar(&c.Rules.MaxConcurrentEvals)
	cmd.Flag("rules.catch-up", "How far back a rule group catches up on missed evaluations.").
		Default("1h").SetValue(&c.Rules.CatchUp)
	cmd.Flag("rules.alert.grace", "Grace period after an outage of all nodes. Rules wait for late samples, and alerts whose series are missing are kept. "+
		"If this flag is set, it is the maximum. Otherwise the period lasts for as long as senders are catching up.").
		Default("5m").IsSetByUser(&c.Rules.GraceGiven).SetValue(&c.Rules.Grace)

	cmd.Flag("enable-feature", "Comma-separated feature flags to enable, with the same names as in Prometheus. Can be repeated.").
		PlaceHolder("LIST").StringsVar(&c.Features)
}

// EnsureDefaults replaces zero values.
func (c *Flags) EnsureDefaults() error {
	if c.Name == "" {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("read the host name (set --node.name instead): %w", err)
		}
		c.Name = name
	}
	c.AutoReload = c.AutoReload || c.Feature("auto-reload-config")
	c.Storage.Path = cmp.Or(c.Storage.Path, "./data")
	c.Storage.WALSync = cmp.Or(c.Storage.WALSync, "batch")
	if len(c.Web.ListenAddresses) == 0 {
		c.Web.ListenAddresses = []string{":11013"}
	}
	c.given.pushAddress = c.given.pushAddress || c.Push.ListenAddresses != nil
	c.Push.ListenAddresses = slices.DeleteFunc(slices.Clone(c.Push.ListenAddresses), func(a string) bool { return a == "" })
	c.OTLPAddresses = slices.DeleteFunc(slices.Clone(c.OTLPAddresses), func(a string) bool { return a == "" })
	c.Cluster.Join = split(c.Cluster.Join)
	if u, err := url.Parse(c.Web.ExternalURL); err == nil {
		c.Web.RoutePrefix = cmp.Or(c.Web.RoutePrefix, u.Path)

		// Every link begins with this URL, so it must have no secrets. Links continue its path, and have no use for its query.
		if u.User != nil || u.RawQuery != "" {
			u.User, u.RawQuery = nil, ""
			c.Web.ExternalURL = u.String()
		}
	}
	c.Web.RoutePrefix = "/" + strings.Trim(c.Web.RoutePrefix, "/")
	return nil
}

// Validate returns an error that names the flag it finds wrong.
func (c *Flags) Validate() error {
	if _, err := wal.ParseMode(c.Storage.WALSync); err != nil {
		return fmt.Errorf("--storage.wal-sync: %w", err)
	}
	if u, err := url.Parse(c.Web.ExternalURL); c.Web.ExternalURL != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return fmt.Errorf("--web.external-url: %q is not a URL (like https://barograph.example.org)", redact.Address(c.Web.ExternalURL))
	}
	switch {
	case c.Rules.MaxConcurrentEvals < 0:
		return errors.New("--rules.max-concurrent-evals must not be negative")
	case c.Query.MaxConcurrency < 0:
		return errors.New("--query.max-concurrency must not be negative")
	case c.Cluster.DiskStallTimeout.Duration != 0 && c.Cluster.DiskStallTimeout.Duration < Duration(fitness.StalledAfter):
		return fmt.Errorf("--cluster.disk-stall-timeout=%s: must be at least %s, or 0 to disable the exit", c.Cluster.DiskStallTimeout, fitness.StalledAfter)
	case !validShards(c.Cluster.Shards):
		return fmt.Errorf("--cluster.shards=%d: must be a power of two, at most %d", c.Cluster.Shards, maxShards)
	case c.Cluster.Name != "" && c.Cluster.Detach:
		return errors.New("--cluster.detach starts a standalone node, so it cannot be combined with --cluster.name")
	case c.Cluster.Name == "" && (len(c.Cluster.Join) > 0 || c.Cluster.BootstrapExpect > 0):
		return errors.New("--cluster.join and --cluster.bootstrap-expect require --cluster.name")
	case strings.ContainsAny(c.Web.RoutePrefix, "?#{}"):
		return fmt.Errorf("--web.route-prefix: %q is not a path", c.Web.RoutePrefix)
	}
	if err := c.Cluster.validateTrust(); err != nil {
		return err
	}
	return checkWebConfig(c.Web.ConfigFile)
}

// Trust returns the files with which nodes authenticate each other.
func (c *ClusterFlags) Trust() trust.Options {
	return trust.Options{
		ClusterKeyFile: c.KeyFile,
		CertFile:       c.TLSCertFile, KeyFile: c.TLSKeyFile, CAFile: c.TLSCAFile,
		ServerName: c.TLSServerName, GossipKeyFile: c.GossipKeyFile,
	}
}

// Files returns the names of the certificates and keys, which a reload reads again.
func (c *ClusterFlags) Files() []string {
	return slices.DeleteFunc([]string{c.KeyFile, c.TLSCertFile, c.TLSKeyFile, c.TLSCAFile, c.GossipKeyFile}, func(name string) bool { return name == "" })
}

// Override returns the file's settings, with those of the command line in their place. For the retention, see RetentionSettings.
func (c *Flags) Override(b Barograph) Barograph {
	over(&b.Web.MaxConnections, c.Web.MaxConnections)
	over(&b.Query.Timeout, c.Query.Timeout)
	over(&b.Query.MaxSamples, c.Query.MaxSamples)
	over(&b.Query.MaxConcurrency, c.Query.MaxConcurrency)
	over(&b.Query.CacheBytes, c.Query.CacheBytes)
	over(&b.Query.LookbackDelta, c.Query.LookbackDelta)
	return b
}

func over[T comparable](p *T, v T) {
	var zero T
	if v != zero {
		*p = v
	}
}

// split returns the entries of lists that are separated by commas.
func split(lists []string) []string {
	var entries []string
	for _, list := range lists {
		for entry := range strings.SplitSeq(list, ",") {
			if entry = strings.TrimSpace(entry); entry != "" {
				entries = append(entries, entry)
			}
		}
	}
	return entries
}

// maxShards is the limit of --cluster.shards.
const maxShards = 4096

// validShards reports whether n is a value of --cluster.shards. Zero means that the flag is not set.
func validShards(n int) bool { return n >= 0 && n <= maxShards && n&(n-1) == 0 }

// PushAddressGiven reports whether --push.listen-address was given, even if it is empty.
func (c *Flags) PushAddressGiven() bool { return c.given.pushAddress }
