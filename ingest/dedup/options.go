package dedup

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/scope"
)

// Options of Elections. Propose must be given.
type Options struct {
	// ClusterLabel identifies the pair; default "cluster".
	ClusterLabel string
	// ReplicaLabel identifies the replica, and is removed; default "__replica__".
	ReplicaLabel string
	Settings

	// Propose applies a command to the Table on all nodes, and returns the result of Apply. After an error the command may
	// still be applied.
	Propose func(ctx context.Context, command []byte) (result []byte, err error)
	// Users returns the current users, as whom buffered requests are served again. If it is nil, there are none.
	Users func() scope.Directory

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // nil leaves metrics unregistered

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Settings can be changed at runtime.
type Settings struct {
	// Failover is how long an elected replica may be silent before another is elected; default 30 s. It must be longer than
	// the time between two requests of a healthy sender.
	Failover time.Duration
	// Update is the interval of reports about an elected replica; default 5 s, or less if Failover requires it.
	Update time.Duration
	// MaxClusters is the maximum number of pairs; samples of further ones are rejected. A scope gets at most half of
	// what the others have left. Default 1000.
	MaxClusters int
	// KeepBytes limits the buffered requests of standbys; default 256 MiB.
	KeepBytes int64
}

// slack is how much later than Update other nodes may learn that a replica was heard: a report is proposed within half a
// second, must be committed by a quorum and applied by the others, and a File is written within a second.
const slack = 3 * time.Second

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.ClusterLabel == "" {
		o.ClusterLabel = "cluster"
	}
	if o.ReplicaLabel == "" {
		o.ReplicaLabel = "__replica__"
	}
	o.Settings.EnsureDefaults()
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// EnsureDefaults replaces zero values.
func (s *Settings) EnsureDefaults() {
	if s.Failover == 0 {
		s.Failover = 30 * time.Second
	}
	if s.Update == 0 {
		s.Update = max(time.Second, min(5*time.Second, s.Failover-2*slack))
	}
	if s.MaxClusters == 0 {
		s.MaxClusters = 1000
	}
	if s.KeepBytes == 0 {
		s.KeepBytes = 256 << 20
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.ClusterLabel == o.ReplicaLabel:
		return fmt.Errorf("cluster_label and replica_label are both %q", o.ClusterLabel)
	case o.ClusterLabel == metricName || o.ReplicaLabel == metricName:
		return fmt.Errorf("neither cluster_label nor replica_label may be %s", metricName)
	}
	return o.Settings.Validate()
}

const metricName = "__name__"

// Validate returns an error for invalid settings.
func (s *Settings) Validate() error {
	switch {
	case s.Update < time.Second:
		return fmt.Errorf("update %s is below 1s", s.Update)
	case s.Failover < s.Update+2*slack:
		return fmt.Errorf("failover %s must be at least %s longer than update %s", s.Failover, 2*slack, s.Update)
	case s.Failover > 24*time.Hour:
		return fmt.Errorf("failover %s is above a day", s.Failover)
	case s.MaxClusters < 0 || s.MaxClusters > maxPairs:
		return fmt.Errorf("max_clusters %d is not between 1 and %d", s.MaxClusters, maxPairs)
	case s.KeepBytes < 0:
		return fmt.Errorf("keep_bytes %d is negative", s.KeepBytes)
	}
	return nil
}
