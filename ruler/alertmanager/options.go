package alertmanager

import (
	"context"
	"log/slog"
	"net"
	"net/url"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/scope"
)

// Options of an Alertmanager. Only File and ExternalURL are required.
type Options struct {
	// StartupAlarms takes the place of Cluster.Alarms until Attach, which a full or stalled disk delays. Optional.
	StartupAlarms func() []Alarm
	// File is the path of alertmanager.yml.
	File string
	// ExternalURL is where links in notifications lead.
	ExternalURL *url.URL
	// Grace is how long posted alerts outlast their expiry after a failover or an outage; default 5 minutes.
	Grace time.Duration
	// SavedFile is where the last valid configuration is kept. If it is empty, none is.
	SavedFile string
	// AlarmFile is where alarms are kept until their ends are sent. If it is empty, a restart loses those ends.
	AlarmFile string
	// FS is the file system of AlarmFile; default the operating system's.
	FS vfs.FS
	// Memory is that of the node, in bytes; default 4 GiB.
	Memory int64
	// Dial connects to the receivers that use HTTP; default a net.Dialer's.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // nil leaves metrics unregistered

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// dialTimeout lets another node try soon if a firewall drops the packets of this one.
const dialTimeout = 20 * time.Second

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Grace == 0 {
		o.Grace = 5 * time.Minute
	}
	if o.Memory == 0 {
		o.Memory = 4 << 30
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Settings are what an Alertmanager takes from prometheus.yml. The zero value sends all alerts as they are.
type Settings struct {
	// Off stops all sending.
	Off bool
	// Relabel returns the labels with which an alert of this cluster is sent, or none to drop it.
	Relabel func(labels.Labels) labels.Labels
	// User returns the current user of an owner.
	User func(owner string) (*scope.User, bool)
	// ScrapeInterval is the longest one of all jobs.
	ScrapeInterval time.Duration
}

// Cluster connects an Alertmanager with the rest of its node. All fields but Settings, Pair and Filling are required.
type Cluster struct {
	Peers  peers.Peers
	State  *state.State
	Ledger *ledger.State
	// Settings is where the nodes vote on the configuration. It must be set if the node publishes any other setting.
	Settings *vote.Board
	// NodeName is a label of the built-in alert.
	NodeName string
	// Alerting returns the alerting rules of a group of the ledger.
	Alerting func(*ledger.Group) []ruler.Alerting
	// Fit reports whether this node is a good dispatcher: it is not about to leave, its disk is healthy, and its clock is right.
	Fit func() bool
	// Disconnected reports whether the other nodes go on without this one, which may then know no leader. It may be nil.
	Disconnected func() bool
	// Alarms returns the problems that may keep rules from firing, and that this node is to announce.
	Alarms func() []Alarm
	// RoleChanged reports whether the node is stopping to start again in another role.
	RoleChanged func() bool
	// Account opens the account for the memory of a request. One that posts alerts must not have to compete with queries.
	// take returns a *ruler.TemporaryError if a retry may succeed.
	Account func(ctx context.Context, alerts bool) (take func(bytes int64) error, release func())
	// Audit adds the subject of a request to its audit record.
	Audit func(ctx context.Context, subject ...slog.Attr)
	// Pair is nil unless the cluster is one of two active sites.
	Pair Pair
	// Filling reports whether such a site has gaps to fill from the other one. Optional.
	Filling func() bool
}

// Pair is the other one of two active sites, which both have the alerts and the receivers.
type Pair interface {
	// Alerting returns the cluster IDs of both sites, and the exported records of the other one.
	Alerting(context.Context) (own, other string, records map[string][]byte, _ error)
	// NotifiesFirst reports whether this site sends its notifications without waiting for the other one.
	NotifiesFirst() bool
}
