package state

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	// BatchBytes is the size at which a proposer begins another command.
	BatchBytes = 1 << 20
	// importGrace is how long the senders of imported alerts have to post them to this cluster.
	importGrace = 15 * time.Minute
)

// Group is the part of peers.Peers that changes the state.
type Group interface {
	Propose(ctx context.Context, state string, command []byte) (result []byte, err error)
	AllSupport(version uint8) bool
}

// Client changes a State through its Raft group.
type Client struct {
	*State
	Group Group

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Propose commits a command with the current time. After an error the command may still take effect.
func (c Client) Propose(ctx context.Context, cmd Command) (Result, error) {
	cmd.Now, cmd.Version = c.Clock.Now().UnixMilli(), guardedVersion
	if !c.Group.AllSupport(protocol.GuardedSilences) {
		// Until the upgrade is finalized, this node's copy of the state decides. That misses only changes at the same moment.
		cmd.Version = fairVersion
		if r, stop := c.guardLocally(cmd); stop {
			return r, nil
		}
	}

	result, err := c.Group.Propose(ctx, Name, cmd.Encode())
	if err != nil {
		return Result{}, err
	}
	return DecodeResult(result)
}

func (s *State) guardLocally(cmd Command) (r Result, stop bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stop = cmd.SetSilence != nil && cmd.SetSilence.guard(s.mu.silences.rows, cmd.Now, &r)
	return r, stop
}

// Export returns the encoded records of the state, by their keys.
func (s *State) Export() map[string][]byte {
	view, _ := s.View()
	all := map[string][]byte{}
	for _, r := range view.Records() {
		all[r.Key()] = r.Encode()
	}
	return all
}

// Import adds the exported records that the state lacks. The result counts those that were skipped or refused.
func (c Client) Import(ctx context.Context, exported map[string][]byte) (Result, error) {
	return c.send(ctx, exported, func(some []Record) *Import { return &Import{Records: some} })
}

// Carry imports the state of a node that was standalone. It retries until that is done or ctx ends.
func (c Client) Carry(ctx context.Context, former *State) (Result, error) {
	for exported := former.Export(); ; {
		r, err := c.Import(ctx, exported)
		if err == nil || !backoff.Sleep(ctx, time.Second) {
			return r, err
		}
	}
}

// Mirror stores the exported records of a standby's primary, and with prune removes all others.
func (c Client) Mirror(ctx context.Context, exported map[string][]byte, prune bool) error {
	changed, extra := maps.Clone(exported), c.Export()
	maps.DeleteFunc(changed, func(key string, record []byte) bool { return bytes.Equal(extra[key], record) })
	maps.DeleteFunc(extra, func(key string, _ []byte) bool { return !prune || exported[key] != nil })
	if _, err := c.send(ctx, extra, func(some []Record) *Import { return &Import{Remove: some} }); err != nil {
		return fmt.Errorf("remove silences and alerts: %w", err)
	}
	r, err := c.send(ctx, changed, replace)
	if err == nil && r.Refused > 0 {
		err = errors.New(r.Err)
	}
	if err != nil {
		return fmt.Errorf("store silences and alerts: %w", err)
	}
	return nil
}

// Merge adds the silences among the exported records of a site that was primary at the same time. Of two versions of a silence, the
// later one wins. Silences that are invalid or do not fit are left out, since they must not hold up a merge for ever.
func (c Client) Merge(ctx context.Context, exported map[string][]byte) error {
	view, _ := c.View()
	return c.takeSilences(ctx, exported, view.lacks)
}

// Share is Merge for two active sites, which do it all the time.
func (c Client) Share(ctx context.Context, exported map[string][]byte) error {
	view, _ := c.View()
	now := c.Clock.Now().UnixMilli()
	return c.takeSilences(ctx, exported, func(theirs *Silence) bool {
		if ours := view.Silences[theirs.ID]; ours != nil {
			return ours.UpdatedAt < theirs.UpdatedAt
		}
		if theirs.EndsAt <= now { // This site may have removed it already.
			return false
		}

		// An acknowledgement waits for its alert, or it would mute the next occurrence.
		acknowledged := cmp.Or(view.Posted[theirs.Alert], view.Own[theirs.Alert])
		return theirs.Alert == 0 || acknowledged != nil && !acknowledged.Resolved
	})
}

// takeSilences stores some of the silences among exported records.
func (c Client) takeSilences(ctx context.Context, exported map[string][]byte, wanted func(*Silence) bool) error {
	newer := map[string][]byte{}
	for key, text := range exported {
		if r, err := DecodeRecord(text); err == nil && r.Alert == nil && r.Silence != nil && wanted(r.Silence) {
			newer[key] = text
		}
	}
	if _, err := c.send(ctx, newer, replace); err != nil {
		return fmt.Errorf("merge silences: %w", err)
	}
	return nil
}

// lacks reports whether another site's silence is new here, or was changed later than this site's version.
func (v *View) lacks(theirs *Silence) bool {
	if ours := v.Silences[theirs.ID]; ours != nil && ours.UpdatedAt >= theirs.UpdatedAt {
		return false
	}
	if theirs.Alert == 0 {
		return true
	}

	// An acknowledgement would mute the next occurrence of an alert that has ended here.
	a := cmp.Or(v.Posted[theirs.Alert], v.Own[theirs.Alert])
	return a != nil && !a.Resolved && a.StartsAt <= theirs.UpdatedAt
}

// Unconfirm makes all alerts count as those of another cluster, which page nobody until a rule or a sender confirms them.
func (c Client) Unconfirm(ctx context.Context) error {
	view, _ := c.View()
	confirmed := map[string][]byte{}
	for _, r := range view.Records() {
		if r.Alert == nil {
			continue
		}
		if id := r.Alert.ID(); cmp.Or(view.Posted[id], view.Own[id]).UpdatedAt != 0 {
			confirmed[r.Key()] = r.Encode()
		}
	}
	if _, err := c.send(ctx, confirmed, replace); err != nil {
		return fmt.Errorf("mark alerts as unconfirmed: %w", err)
	}
	return nil
}

// replace returns the import of records that replace those with the same keys.
func replace(records []Record) *Import { return &Import{Records: records, Mirror: true} }

// send proposes records in batches, in the order of their keys.
func (c Client) send(ctx context.Context, exported map[string][]byte, command func([]Record) *Import) (sum Result, _ error) {
	var batch []Record
	size := 0
	for i, key := range slices.Sorted(maps.Keys(exported)) {
		if r, err := DecodeRecord(exported[key]); err != nil {
			sum.refuse(Invalid, err)
		} else if len(exported[key]) > 4*BatchBytes {
			sum.refuse(Invalid, errors.New("the record is too large"))
		} else {
			batch, size = append(batch, r), size+len(exported[key])
		}
		if len(batch) == 0 || size < BatchBytes && i < len(exported)-1 {
			continue
		}
		im := command(batch)
		im.ExpireAt = c.Clock.Now().Add(importGrace).UnixMilli()
		r, err := c.Propose(ctx, Command{Import: im})
		if err != nil {
			return sum, err
		}
		sum.Add(r)
		batch, size = nil, 0
	}
	return sum, nil
}

// Add adds the counts of another result. The first refusal stays.
func (r *Result) Add(o Result) {
	if r.Refusal == "" {
		r.Refusal, r.Err = o.Refusal, o.Err
	}
	r.Refused, r.Skipped = r.Refused+o.Refused, r.Skipped+o.Skipped
}
