package gaps

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	fileName = "doubts.json"
	// The second version has an epoch. It is written only once all nodes can read it.
	firstVersion, epochVersion = 1, 2
	maxFile                    = 1 << 20 // bytes
	// maxClockError is how far in the future the file may have been written. Beyond that the clock was wrong, and its times mean
	// nothing.
	maxClockError = time.Minute
)

// savedJSON is the form of saved in the file.
type savedJSON struct {
	Version int                 `json:"version"`
	At      int64               `json:"at"`
	Epoch   uint64              `json:"epoch,omitempty"`
	Nodes   map[string]peerJSON `json:"nodes,omitempty"`
	Lost    []spanJSON          `json:"lost,omitempty"`
}

type peerJSON struct {
	Trusted int64 `json:"trusted"`
	Gone    bool  `json:"gone,omitempty"`
}

type spanJSON struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (s saved) encode() []byte {
	j := savedJSON{Version: firstVersion, At: s.at, Epoch: s.epoch, Nodes: map[string]peerJSON{}}
	if s.epoch > 0 {
		j.Version = epochVersion
	}
	for id, p := range s.peers {
		j.Nodes[id.String()] = peerJSON{p.confirmed, p.lost}
	}
	for _, l := range s.lost {
		j.Lost = append(j.Lost, spanJSON{l.Mint, l.Maxt})
	}
	return durable.Encode(j)
}

func decode(text []byte) (s saved, err error) {
	var j savedJSON
	if err := durable.Decode(text, &j); err != nil {
		return s, fmt.Errorf("decode gaps: %w", err)
	}
	if j.Version != firstVersion && j.Version != epochVersion {
		return s, fmt.Errorf("decode gaps: unknown version %d", j.Version)
	}
	if len(j.Lost) > maxLost {
		return s, errors.New("decode gaps: too many lost samples")
	}
	s.at, s.epoch, s.peers = j.At, j.Epoch, make(map[placement.NodeID]peer, len(j.Nodes))
	for text, p := range j.Nodes {
		id, err := placement.ParseNodeID(text)
		if err != nil {
			return saved{}, fmt.Errorf("decode gaps: %w", err)
		}
		s.peers[id] = peer{p.Trusted, p.Gone}
	}
	for _, l := range j.Lost {
		if l.From > l.To {
			return saved{}, errors.New("decode gaps: a gap ends before it begins")
		}
		s.lost = append(s.lost, series.Span{Mint: l.From, Maxt: l.To})
	}
	return s, nil
}

func (t *Tracker) path() string { return t.opts.FS.PathJoin(t.opts.Dir, fileName) }

// load reads the file. Without a usable one, no other node has ever confirmed anything, unless this node has just been created.
func (t *Tracker) load(now time.Time) (saved, error) {
	unknown := saved{at: math.MinInt64, peers: map[placement.NodeID]peer{}}
	text, err := durable.Read(t.opts.FS, t.path(), maxFile)
	if errors.Is(err, os.ErrNotExist) {
		if t.opts.Created {
			unknown.at = now.UnixMilli()
		}
		return unknown, nil
	}
	if err != nil {
		return unknown, err
	}
	s, err := decode(text)
	if err != nil || s.at > now.Add(maxClockError).UnixMilli() {
		return unknown, err
	}
	return s, nil
}

// Unsaved reports whether Save must be called now, since a restart would forget something.
func (t *Tracker) Unsaved() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.unsaved
}

// Save writes the file. If that fails, a restart finds the same gaps or longer ones.
func (t *Tracker) Save() {
	t.mu.Lock()
	s := saved{at: t.mu.at, epoch: t.mu.epoch, peers: maps.Clone(t.mu.peers), lost: slices.Clone(t.mu.lost)}
	t.mu.unsaved = false
	t.mu.Unlock()
	if err := durable.Replace(t.opts.FS, t.path(), s.encode()); err != nil {
		t.opts.Logger.Warn("Could not save which samples this node may lack; after a restart it may repair more than necessary", "err", fmt.Errorf("save the gaps: %w", err))
	}
}
