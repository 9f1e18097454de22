package webconfig

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Options of a Store. With the zero value, it serves plain HTTP to everybody.
type Options struct {
	// Path is the web configuration file.
	Path string
	// Previous is the Store of a node that starts again within its process, or nil. Its contents stay in force as after a reload.
	Previous *Store

	// Clock decides whether certificates are valid; nil is the machine's.
	Clock *wallclock.Clock

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}
