package node

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
)

// openRemoteWrite builds the sender and its status route. It starts nothing.
func (s *stack) openRemoteWrite(c *scope) error {
	if s.duties.Exports {
		s.sender = sender.New(s.senderOptions())
		// This follows the departure from the cluster, so it also saves what other nodes hand over while they all stop.
		c.onStop(func() error {
			s.sender.Close()
			return nil
		})
	}
	s.remoteWrite = sender.NewManager(s.sender, s.logger)
	s.routes = append(s.routes, route{"GET /api/v1/status/remote_write", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		envelope.Respond(w, s.remoteWrite.Overview().Response())
	})})
	return nil
}

func (s *stack) senderOptions() sender.Options {
	engine := s.engine
	opts := sender.Options{
		Peers: s.peers, State: s.states.remoteWrite, Store: s.feedStore(), Poller: s.newPoller, OutOfOrder: s.db.OutOfOrder,
		Written: engine.Shards().WrittenSince, OmittedDeltas: s.metrics.omittedDeltas.WithLabelValues("remote_write").Inc,
		Exemplars: func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error) {
			return engine.Exemplars(coverage.Begin(ctx, coverage.Query), mint, maxt, []*labels.Matcher{})
		},
		Metadata: engine.Metadata, Retention: s.retention.Raw, Client: client.Options{ClusterID: s.clusterID},
		KeptFrom: func(now time.Time) int64 { return max(s.db.KeptFrom(now), s.db.Expiry().Latest()) },
		FS:       s.cfg.disk, Dir: s.cfg.Storage.Path, Now: s.clock.Now, Clock: s.clock, Logger: s.logger, Registerer: s.registry,
	}
	if network := s.cfg.network; network != nil {
		opts.Client.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	}
	if s.follows {
		opts.Promotion, opts.Secondary = s.senderPromotion, s.isSecondary
	}
	return opts
}

// senderPromotion implements sender.Options.Promotion.
func (s *stack) senderPromotion() *sender.Promotion {
	role := s.role
	if s.duties.Pairs { // Its role changes without a restart.
		role = standby.RoleOf(s.states.standby.Cursor())
	}
	if role.Promoted == 0 {
		return nil
	}

	return &sender.Promotion{
		At: role.Promoted, Active: s.duties.Pairs,
		Newest: func(ctx context.Context) (int64, error) {
			newest, ok, err := s.engine.Shards().Newest(ctx, s.clock.Now().Add(-s.retention.Raw()).UnixMilli(), role.Until)
			if !ok {
				newest = role.Until
			}
			return newest, err
		},
		Handover: func() json.RawMessage { return s.states.standby.Cursor().Site.RemoteWrite },
	}
}

// runRemoteWrite applies remote_write, which needs the ID of the cluster, and sends.
func (s *stack) runRemoteWrite(c *scope) error {
	if s.sender != nil {
		if err := s.carryRemoteWrite(c.shutdown); err != nil {
			return err
		}
		c.run(s.sender.Run)
	}
	s.watchDuties(func(f *config.File) {
		if c.ctx.Err() == nil {
			s.remoteWrite.Set(sender.Settings{
				Entries: f.RemoteWriteEntries, Enabled: f.Barograph.RemoteWrite.Enabled, Fresh: cluster.OriginOf(s.clusterUUID()) >= cluster.Release030,
			})
		}
	})
	s.sources.RemoteWrite = s.remoteWrite
	c.run(s.remoteWrite.Run)
	return nil
}

// carryRemoteWrite gives a new cluster the cursor that this node had when it was standalone. That must happen before the rules
// start, because they remove the standalone states.
func (s *stack) carryRemoteWrite(shutdown context.Context) error {
	if s.member == nil {
		return nil
	}
	former, err := s.formerStates(s.peers.Self())
	if former != nil && err == nil && !s.sender.Carry(shutdown, former.remoteWrite) {
		return errInterrupted
	}
	return err
}
