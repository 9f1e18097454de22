package cluster

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster/gossip"
)

// peerKeys are the attributes by which Raft and the write streams name another node.
var peerKeys = []string{"peer", "target", "server-id"}

// PeerLogger returns a logger for failed connections. Its warnings about a peer that has announced its shutdown become debug messages.
func (c *Cluster) PeerLogger() *slog.Logger {
	return slog.New(quietHandler{Handler: c.opts.Logger.Handler(), stopped: c.pool.Stopped})
}

type quietHandler struct {
	slog.Handler
	stopped func() []gossip.Member
	attrs   []slog.Attr
}

// WithAttrs implements slog.Handler.
func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietHandler{Handler: h.Handler.WithAttrs(attrs), stopped: h.stopped, attrs: slices.Concat(h.attrs, attrs)}
}

// Handle implements slog.Handler.
func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelWarn && slices.ContainsFunc(slices.AppendSeq(slices.Clone(h.attrs), r.Attrs), h.namesStoppedPeer) {
		r.Level = slog.LevelDebug
	}
	if !h.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h quietHandler) namesStoppedPeer(a slog.Attr) bool {
	if !slices.Contains(peerKeys, a.Key) {
		return false
	}
	peer := a.Value.String()
	return slices.ContainsFunc(h.stopped(), func(m gossip.Member) bool { return peer == m.Name || strings.Contains(peer, m.ID.String()) })
}
