package refused

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// Memory is how long a client is remembered. It exceeds the usual intervals of pushes, probes and retries.
	Memory = 2 * time.Minute
	// RetryTime is how long a client must have tried to write before it counts as retrying.
	RetryTime = 30 * time.Second

	maxClients = 256
)

// Client is a machine whose requests were refused.
type Client struct {
	Host string
	// UserAgent and Path are those of its first write or, if it has only read, of its first request.
	UserAgent, Path string

	first, last           time.Time
	firstWrite, lastWrite time.Time // zero if it has only read
}

// String describes the client for a problem.
func (c Client) String() string {
	return fmt.Sprintf("%s (user agent %q, path %q)", c.Host, c.UserAgent, c.Path)
}

// Retries reports whether the client keeps trying to write.
func (c Client) Retries() bool { return c.lastWrite.Sub(c.firstWrite) >= RetryTime }

// urgency is higher for clients that are more likely to lose samples.
func (c Client) urgency() int {
	switch {
	case c.Retries():
		return 2
	case !c.firstWrite.IsZero():
		return 1
	}
	return 0
}

// Clients has a limited number of clients. The zero value is empty. Its methods may be called concurrently.
type Clients struct {
	mu     sync.Mutex
	byHost map[string]Client
}

// Record notes a request from an address. When there is no room, a writer takes the place of a client that only reads.
func (l *Clients) Record(address string, r *http.Request, writes bool, now time.Time) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	c, known := l.byHost[host]
	if !known && !l.makeRoomLocked(writes, now) {
		return
	}

	isNew := !known || now.Sub(c.last) > Memory
	if isNew {
		c = Client{Host: host, first: now}
	}
	if now.Sub(c.lastWrite) > Memory {
		c.firstWrite, c.lastWrite = time.Time{}, time.Time{}
	}
	isFirstWrite := writes && c.firstWrite.IsZero()
	if isNew || isFirstWrite {
		c.UserAgent, c.Path = fmt.Sprintf("%.40s", r.UserAgent()), fmt.Sprintf("%.50s", r.URL.Path)
	}
	if writes {
		c.firstWrite, c.lastWrite = cmp.Or(c.firstWrite, now), now
	}
	c.last = now
	l.byHost[host] = c
}

func (l *Clients) makeRoomLocked(forWriter bool, now time.Time) bool {
	if l.byHost == nil {
		l.byHost = map[string]Client{}
	}
	if len(l.byHost) < maxClients {
		return true
	}
	for host, c := range l.byHost {
		if now.Sub(c.last) > Memory || forWriter && c.urgency() == 0 {
			delete(l.byHost, host)
			return true
		}
	}
	return false
}

// Recent returns the clients within Memory: writers before readers, and otherwise in the order in which they came.
func (l *Clients) Recent(now time.Time) []Client {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byHost, func(_ string, c Client) bool { return now.Sub(c.last) > Memory })
	return slices.SortedFunc(maps.Values(l.byHost), func(a, b Client) int {
		return cmp.Or(cmp.Compare(b.urgency(), a.urgency()), a.first.Compare(b.first), cmp.Compare(a.Host, b.Host))
	})
}
