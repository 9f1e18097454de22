package sender

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// secretFilesInterval is how often the entries are read again while one of them is unusable.
const secretFilesInterval = 2 * time.Second

// The states of destinations that the Sender does not get.
const (
	Disabled State = "disabled"
	Standby  State = "standby"
)

// Settings are what the configuration says about remote write.
type Settings struct {
	// Entries returns the entries of remote_write. An entry becomes usable when its secret files appear.
	Entries func() []Entry
	// Enabled is barograph.remote_write.enabled. If it is nil, only a Fresh cluster sends.
	Enabled *bool
	// Fresh is set unless the data comes from a snapshot, or from a release that ignored remote_write.
	Fresh bool
}

// Overview is the status of remote write.
type Overview struct {
	Destinations []Status
	Losses       []Loss
	Unlisted     []Unlisted
	// Unconfirmed is set if remote_write has entries that take no effect until barograph.remote_write.enabled is true.
	Unconfirmed bool
}

// Manager decides whether a node sends at all, and hands the entries of its configuration to the Sender. It is safe for
// concurrent use.
type Manager struct {
	sender  *Sender // nil on a standby
	logger  *slog.Logger
	changed chan struct{}
	// held has the status of the entries while nothing is sent.
	held atomic.Pointer[Overview]

	mu       sync.Mutex
	settings Settings
	entries  []Entry // those that were applied last
}

// NewManager returns a Manager without settings. The Sender is nil on a standby.
func NewManager(s *Sender, logger *slog.Logger) *Manager {
	m := &Manager{sender: s, logger: logger, changed: make(chan struct{}, 1)}
	m.held.Store(&Overview{})
	return m
}

// Set applies new settings. It must also be called when Options.Secondary has another result.
func (m *Manager) Set(s Settings) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settings = s
	m.applyLocked(s.Entries())
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// Run waits for missing secret files to appear, until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		if m.retryUnusable() {
			again = time.After(secretFilesInterval)
		}
		select {
		case <-again:
		case <-m.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// retryUnusable applies the entries again if one has become usable. It reports whether any is still unusable.
func (m *Manager) retryUnusable() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	unusable := func(e Entry) bool { return e.Err != nil }
	if !slices.ContainsFunc(m.entries, unusable) {
		return false
	}
	entries := m.settings.Entries()
	if !slices.EqualFunc(entries, m.entries, func(a, b Entry) bool { return unusable(a) == unusable(b) }) {
		m.applyLocked(entries)
	}
	return slices.ContainsFunc(entries, unusable)
}

func (m *Manager) applyLocked(entries []Entry) {
	enabled := m.settings.Fresh
	if m.settings.Enabled != nil {
		enabled = *m.settings.Enabled
	}
	m.entries = entries
	if enabled && m.sender != nil && !m.sender.opts.Secondary() {
		m.sender.Set(entries)
		m.held.Store(nil)
		return
	}
	held := &Overview{Unconfirmed: !enabled && m.settings.Enabled == nil && len(entries) > 0}
	for _, e := range entries {
		d := Status{ID: e.ID, State: Standby}
		if e.Config != nil {
			d.URL = e.Config.RedactedURL()
		}
		if !enabled {
			d.State = Disabled
		} else if e.Err != nil {
			d.State, d.Error = Unusable, e.Err.Error()
		}
		held.Destinations = append(held.Destinations, d)
	}
	m.held.Store(held)
	switch {
	case m.sender == nil:
	case !enabled && m.settings.Enabled != nil:
		m.sender.TurnOff()
	default:
		m.sender.Set(nil)
	}
	if held.Unconfirmed {
		m.logger.Warn("Not sending by remote write, because this node's data comes from a snapshot or from a release that ignored remote_write. " +
			"Set barograph.remote_write.enabled to true or false")
	}
}

// Overview returns the status of all destinations. It does not block.
func (m *Manager) Overview() (o Overview) {
	if held := m.held.Load(); held != nil {
		o = *held
	} else {
		o.Destinations = m.sender.Status()
	}
	if m.sender != nil {
		o.Losses, o.Unlisted = m.sender.Losses(), m.sender.Unlisted()
	}
	return o
}

// Response returns the data of /api/v1/status/remote_write.
func (o Overview) Response() any {
	type destination struct {
		Name          string  `json:"name"`
		URL           string  `json:"url"`
		State         State   `json:"state"`
		LagSeconds    float64 `json:"lagSeconds"`
		LastError     string  `json:"lastError"`
		LastRejection string  `json:"lastRejection"`
	}
	all := []destination{}
	for _, d := range o.Destinations {
		all = append(all, destination{d.ID, d.URL, d.State, d.Lag.Seconds(), d.Error, d.Rejection})
	}
	return struct {
		Destinations []destination `json:"destinations"`
	}{all}
}
