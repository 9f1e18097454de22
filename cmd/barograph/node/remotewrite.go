package node

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/ingest/follow/source"
	"github.com/barograph-db/barograph/ingest/sender"
	"github.com/barograph-db/barograph/ingest/sender/client"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// The states of destinations that the sender does not get.
const (
	destinationDisabled sender.State = "disabled"
	destinationStandby  sender.State = "standby"
)

const (
	// secretFilesInterval is how often the files of remote_write are checked while one of them is missing.
	secretFilesInterval = 2 * time.Second
	// carryTimeout bounds one attempt to commit the cursor of a former standalone node.
	carryTimeout = 10 * time.Second
)

// remoteWrite is the node's part in outgoing remote write.
type remoteWrite struct {
	sender *sender.Sender // nil on a standby
	// entries are those that were applied last, under Node.reload.
	entries []sender.Entry
	// held is set while nothing is sent. It has the status of the entries.
	held atomic.Pointer[problems.RemoteWrite]
}

// openRemoteWrite builds the sender and its status route. It starts nothing.
func (s *stack) openRemoteWrite(*scope) error {
	s.routes = append(s.routes, route{"GET /api/v1/status/remote_write", http.HandlerFunc(s.remoteWrite.serveStatus)})
	if s.isStandby {
		return nil
	}
	engine, retention := s.engine, time.Duration(s.options.Retention.Time)
	opts := sender.Options{
		Peers: s.peers, State: s.states.remoteWrite, Store: source.Store{Read: engine.Raw, Active: s.db.Active}, Poller: s.newPoller,
		Written: func(ctx context.Context, since map[placement.NodeID]changes.Stamp, shards *series.ShardSet) (source.Changed, error) {
			c, err := engine.WrittenSince(ctx, since, shards)
			return source.Changed(c), err
		},
		Exemplars: func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error) {
			return engine.Exemplars(ctx, mint, maxt, []*labels.Matcher{})
		},
		Metadata: engine.Metadata, Retention: retention, KeptFrom: s.db.KeptFrom, Client: client.Options{ClusterID: s.clusterID},
		Logger: s.logger, Registerer: s.registry,
	}
	if s.member != nil {
		opts.Now = s.member.cluster.Now
	}
	if network := s.cfg.network; network != nil {
		opts.Client.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	}
	if role := s.role; s.follows && role.Promoted != 0 {
		opts.Promotion = &sender.Promotion{At: role.Promoted, Newest: func(ctx context.Context) (int64, error) {
			newest, ok, err := engine.NewestRaw(ctx, time.Now().Add(-retention).UnixMilli(), role.Until)
			if !ok {
				newest = role.Until
			}
			return newest, err
		}}
	}
	s.remoteWrite.sender = sender.New(opts)
	return nil
}

// runRemoteWrite applies remote_write, which needs the ID of the cluster, and sends.
func (s *stack) runRemoteWrite(c *scope) error {
	r := &s.remoteWrite
	if r.sender != nil {
		if err := s.carryRemoteWrite(c.shutdown); err != nil {
			return err
		}
		c.run(r.sender.Run)
	}
	reloaded := make(chan struct{}, 1)
	s.watchConfig(func(f *config.File) {
		if c.ctx.Err() != nil {
			return
		}
		s.applyRemoteWrite(f, f.RemoteWriteEntries())
		select {
		case reloaded <- struct{}{}:
		default:
		}
	})
	s.monitor.WatchRemoteWrite(r.status)
	c.run(func(ctx context.Context) error {
		for {
			var again <-chan time.Time
			if s.checkSecretFiles() {
				again = time.After(secretFilesInterval)
			}
			select {
			case <-again:
			case <-reloaded:
			case <-ctx.Done():
				return nil
			}
		}
	})
	return nil
}

// checkSecretFiles applies the entries again if a missing file has appeared. It reports whether some entry is still unusable.
func (s *stack) checkSecretFiles() bool {
	s.reload.Lock()
	defer s.reload.Unlock()
	unusable := func(e sender.Entry) bool { return e.Err != nil }
	if !slices.ContainsFunc(s.remoteWrite.entries, unusable) {
		return false
	}
	f := s.file.Load()
	entries := f.RemoteWriteEntries()
	if !slices.EqualFunc(entries, s.remoteWrite.entries, func(a, b sender.Entry) bool { return unusable(a) == unusable(b) }) {
		s.applyRemoteWrite(f, entries)
	}
	return slices.ContainsFunc(entries, unusable)
}

// applyRemoteWrite hands the entries of a file to the sender, unless sending is off. Node.reload must be held.
func (s *stack) applyRemoteWrite(f *config.File, entries []sender.Entry) {
	r, setting := &s.remoteWrite, f.Barograph.RemoteWrite.Enabled
	enabled := setting == nil && cluster.CreatedFresh(s.clusterUUID()) || setting != nil && *setting
	r.entries = entries
	if enabled && r.sender != nil {
		r.sender.Set(entries)
		r.held.Store(nil)
		return
	}
	held := &problems.RemoteWrite{Unconfirmed: !enabled && setting == nil && len(entries) > 0}
	for _, e := range entries {
		d := sender.Status{ID: e.ID, State: destinationStandby}
		if e.Config != nil {
			d.URL = e.Config.RedactedURL()
		}
		if !enabled {
			d.State = destinationDisabled
		} else if e.Err != nil {
			d.State, d.Error = sender.Unusable, e.Err.Error()
		}
		held.Destinations = append(held.Destinations, d)
	}
	r.held.Store(held)
	if r.sender != nil {
		r.sender.Set(nil)
	}
	if held.Unconfirmed {
		s.logger.Warn("Not sending by remote write, because this node's data comes from a snapshot or from a release that ignored remote_write. " +
			"Set barograph.remote_write.enabled to true or false")
	}
}

// carryRemoteWrite gives a new cluster the cursor that this node had when it was standalone. That must happen before the rules
// start, because they remove the standalone states.
func (s *stack) carryRemoteWrite(shutdown context.Context) error {
	if s.member == nil || !s.peers.Placement().Forwarding { // Nodes of earlier releases do not know the state.
		return nil
	}
	former, err := s.formerStates(s.peers.Self())
	if err != nil || former == nil {
		return err
	}
	cursor := follow.Cursor{Checkpoint: former.remoteWrite.Cursor().Checkpoint}
	for len(cursor.Checkpoint) > 0 && s.states.remoteWrite.Cursor().Number == 0 {
		ctx, cancel := context.WithTimeout(shutdown, carryTimeout)
		_, err := cursor.Commit(ctx, func(ctx context.Context, command []byte) ([]byte, error) {
			return s.peers.Propose(ctx, sender.StateName, command)
		})
		cancel()
		if err == nil {
			break
		}
		s.logger.Warn("Could not hand the progress of remote write over to the cluster; retrying", "err", err)
		select {
		case <-time.After(time.Second):
		case <-shutdown.Done():
			return errInterrupted
		}
	}
	return nil
}

func (r *remoteWrite) status() problems.RemoteWrite {
	var status problems.RemoteWrite
	if held := r.held.Load(); held != nil {
		status = *held
	} else {
		status.Destinations = r.sender.Status()
	}
	if r.sender != nil {
		status.Losses = r.sender.Losses()
	}
	return status
}

// serveStatus serves /api/v1/status/remote_write.
func (r *remoteWrite) serveStatus(w http.ResponseWriter, _ *http.Request) {
	type destination struct {
		Name          string       `json:"name"`
		URL           string       `json:"url"`
		State         sender.State `json:"state"`
		LagSeconds    float64      `json:"lagSeconds"`
		LastError     string       `json:"lastError"`
		LastRejection string       `json:"lastRejection"`
	}
	all := []destination{}
	for _, d := range r.status().Destinations {
		all = append(all, destination{d.ID, d.URL, d.State, d.Lag.Seconds(), d.Error, d.Rejection})
	}
	cluster.Respond(w, struct {
		Destinations []destination `json:"destinations"`
	}{all})
}
