package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"

	"github.com/barograph-db/barograph/cluster"
)

// Listen opens all addresses of a flag, or none. A nil network is the machine's.
func Listen(network cluster.Network, flag string, addresses []string) ([]net.Listener, error) {
	take := (&net.ListenConfig{}).Listen
	if network != nil {
		take = func(ctx context.Context, _, addr string) (net.Listener, error) { return network.Listen(ctx, addr) }
	}
	var ls []net.Listener
	for _, a := range addresses {
		l, err := take(context.Background(), "tcp", a)
		if err != nil {
			for _, l := range ls {
				l.Close()
			}
			if errors.Is(err, syscall.EADDRINUSE) {
				return nil, fmt.Errorf("%s=%s is in use by another process%w", flag, a, inUse{err})
			}
			return nil, fmt.Errorf("%s=%s: %w", flag, a, err)
		}
		ls = append(ls, l)
	}
	return ls, nil
}

// inUse is the cause of an error whose text has said it.
type inUse struct{ error }

// Error adds nothing.
func (inUse) Error() string { return "" }

// Unwrap returns the cause.
func (e inUse) Unwrap() error { return e.error }

// connLimit counts the open connections of all listeners and closes those above its bound at once:
// a client that is turned away knows it immediately, while one left waiting in the kernel's queue
// would not.
type connLimit struct {
	metrics *Metrics
	slots   chan struct{} // Holds one token for each open connection.
}

func newConnLimit(limit int, m *Metrics) *connLimit {
	m.limit.Set(float64(limit))
	return &connLimit{metrics: m, slots: make(chan struct{}, limit)}
}

// limitedListener is a listener whose connections count.
type limitedListener struct {
	net.Listener
	limit *connLimit
}

// Accept waits for a connection that has a slot.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		select {
		case l.limit.slots <- struct{}{}:
			l.limit.metrics.opened.Inc()
			l.limit.metrics.open.Inc()
			limitUnsent(c)
			return &limitedConn{Conn: c, limit: l.limit}, nil
		default:
			l.limit.metrics.refused.Inc()
			c.Close()
		}
	}
}

// limitedConn gives its slot back when it is closed.
type limitedConn struct {
	net.Conn
	limit *connLimit
	once  sync.Once
}

// CloseWrite ends the sending side of the connection.
func (c *limitedConn) CloseWrite() error { return closeWrite(c.Conn) }

// Close closes the connection.
func (c *limitedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		<-c.limit.slots
		c.limit.metrics.open.Dec()
	})
	return err
}

// maxConnections is the configured bound, lowered so that connections leave half of the process'
// files to the storage.
func maxConnections(configured int, files uint64) int {
	if files > 0 && uint64(configured) > files/2 {
		return max(1, int(files/2))
	}
	return configured
}

// ConnectionLimit returns the configured limit of connections or a lower one that the limit of open files allows. It warns if that is
// less than half as many.
func ConnectionLimit(configured int, logger *slog.Logger) int {
	files := openFiles()
	limit := maxConnections(configured, files)
	if limit < configured/2 {
		logger.Warn("The limit of open files is low, so fewer connections are allowed; raise it (ulimit -n, LimitNOFILE=)",
			"files", files, "connections", limit)
	} else if limit < configured {
		logger.Info("Connections are limited to half of the limit of open files", "files", files, "connections", limit)
	}
	return limit
}

// TableLimit returns how many files the storage may keep open: half of what connections leave of the limit of open files. It is 0
// if that limit is unknown.
func TableLimit() int { return tableLimit(openFiles()) }

func tableLimit(files uint64) int {
	const enough = 1 << 16 // for up to 4 TiB; each takes some kilobytes of memory
	return int(min(files/4, enough))
}
