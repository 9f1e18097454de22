package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Options of a Transport. Only Identity is required.
type Options struct {
	// Identity of this node.
	Identity Identity
	// Listen is the address to listen on; default ":11014".
	Listen string
	// Network connects the nodes; default TCP.
	Network Network
	// ServerTLS and ClientTLS return the TLS configuration for the next accepted or dialled connection. Set both, or
	// neither for connections without TLS.
	ServerTLS, ClientTLS func() *tls.Config
	// Trusted returns a context that ends when the peer of a TLS connection is no longer trusted. The connection is then closed
	// within retireTime. It may be nil.
	Trusted func(tls.ConnectionState) context.Context

	// MaxStreams is the maximum number of streams per connection; default 1024. Multiplied by the window of the class,
	// it limits the memory that a peer can use.
	MaxStreams int
	// MaxRequests is how many requests may be served at the same time, for all peers; default 8192.
	MaxRequests int
	// MaxConns and MaxPeerConns are the maximum numbers of accepted connections, for all peers and per peer; default
	// 4096 and 32. A peer needs one for each class and for each kind of raw connection.
	MaxConns, MaxPeerConns int

	// HandshakeTimeout is the time limit for a connection and its handshake, on either side; default 3 s.
	HandshakeTimeout time.Duration
	// KeepAlive is how long a peer may send nothing or read nothing before it is considered dead; default 3 s. A silent
	// peer gets a ping in time. On a connection without streams, this time only begins after about seven times as long.
	KeepAlive time.Duration
	// Allowance returns the time that is added to HandshakeTimeout and KeepAlive at present, because nodes are slow; default
	// none. Ending a link to a slow peer would discard the work of all its streams, which the callers would then repeat.
	Allowance func() time.Duration
	// Idle is how long an unused connection is kept; default 1 min.
	Idle time.Duration
	// MaxBackoff is the longest pause after failed dials; default 5 s. The first pause is 100 ms.
	MaxBackoff time.Duration
	// Grace is how long requests that have arrived may take when the node shuts down; default 5 s.
	Grace time.Duration

	// Logger logs refusals and lost connections; nil discards logs.
	Logger *slog.Logger
	// Registerer registers the metrics. Optional.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Listen == "" {
		o.Listen = ":11014"
	}
	if o.Network == nil {
		o.Network = TCP{}
	}
	for _, n := range []struct {
		value *int
		most  int
	}{{&o.MaxStreams, 1024}, {&o.MaxRequests, 8192}, {&o.MaxConns, 4096}, {&o.MaxPeerConns, 32}} {
		if *n.value == 0 {
			*n.value = n.most
		}
	}
	for _, d := range []struct {
		value *time.Duration
		long  time.Duration
	}{
		{&o.HandshakeTimeout, 3 * time.Second},
		{&o.KeepAlive, 3 * time.Second},
		{&o.Idle, time.Minute},
		{&o.MaxBackoff, 5 * time.Second},
		{&o.Grace, 5 * time.Second},
	} {
		if *d.value == 0 {
			*d.value = d.long
		}
	}
	if o.Allowance == nil {
		o.Allowance = func() time.Duration { return 0 }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	if err := o.Identity.validate(); err != nil {
		return fmt.Errorf("rpc identity: %w", err)
	}
	if (o.ServerTLS == nil) != (o.ClientTLS == nil) {
		return errors.New("TLS is set for only one of RPC client and server")
	}
	if o.MaxStreams < 0 || o.MaxRequests < 0 || o.MaxConns < 0 || o.MaxPeerConns < 0 {
		return errors.New("a limit of rpc is negative")
	}
	if o.HandshakeTimeout < 0 || o.KeepAlive < 0 || o.Idle < 0 || o.MaxBackoff < 0 || o.Grace < 0 {
		return errors.New("a duration of rpc is negative")
	}
	return nil
}
