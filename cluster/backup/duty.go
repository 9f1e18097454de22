package backup

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/vote"
)

// The names under which the nodes publish their settings.
const (
	// DestinationSetting is a digest of all settings but Keep.
	DestinationSetting = "barograph.backup"
	// KeepSetting is Keep, or zero if that is left out.
	KeepSetting = "barograph.backup.keep"
)

// digest covers neither credentials nor the paths of local files. It is never zero.
func (s *Settings) digest() uint64 {
	b := s.Bucket
	return max(xxhash.Sum64(fmt.Appendf(nil, "%q", []string{
		b.String(), b.Region, b.ServerSideEncryption, b.KMSKeyID, s.Interval.String(),
	})), 1)
}

// publish tells the other nodes about this node's settings, which may be nil.
func (b *Backup) publish(s *Settings) {
	values := map[string]uint64{DestinationSetting: 0, KeepSetting: 0}
	if s != nil {
		values[DestinationSetting], values[KeepSetting] = s.digest(), uint64(s.Keep)
	}
	if err := b.opts.Board.Publish(values); err != nil {
		b.opts.Logger.Error("Could not announce the settings of the backup to the cluster", "err", err)
	}
}

// election is the vote on the settings of the backup, as one node sees it.
type election struct {
	// destinations has a ballot of each member, and keeps one of each that may have a backup.
	destinations, keeps vote.Ballots
	// destination and keep have won.
	destination uint64
	keep        time.Duration
	recorded    keepRecord
}

func (b *Backup) election() election { return b.electionAfter(b.committedCheckpoint()) }

func (b *Backup) electionAfter(recorded checkpoint) election {
	tally := b.opts.Board.Tally()
	return elect(tally.Ballots(DestinationSetting), tally.Ballots(KeepSetting), recorded)
}

// committedCheckpoint decodes each cursor only once. The result is read-only.
func (b *Backup) committedCheckpoint() checkpoint {
	cursor := b.opts.State.Cursor()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !bytes.Equal(cursor.Checkpoint, b.mu.encoded) {
		b.mu.encoded, b.mu.decoded = cursor.Checkpoint, checkpointOf(cursor)
	}
	return b.mu.decoded
}

// elect counts the votes. Both lists have the same nodes in the same order.
func elect(destinations, keeps vote.Ballots, recorded checkpoint) election {
	e := election{destinations: destinations, recorded: recorded.Keep}
	voters := destinations.Voters()
	e.destination = voters.Winner(cmp.Or(recorded.Settings, voters.Commonest()))

	// Release 0.7.0 records no value. It has applied that of any node, and the longest deletes the least.
	var longest time.Duration
	for i, one := range destinations {
		if one.Value != 0 {
			longest = max(longest, cmp.Or(time.Duration(keeps[i].Value), DefaultKeep))
		}
		if one.Value != 0 || !one.Known {
			e.keeps = append(e.keeps, keeps[i])
		}
	}
	e.keep = time.Duration(e.keeps.Winner(uint64(cmp.Or(recorded.Keep.inForce(), longest, DefaultKeep))))
	return e
}

// writer returns the node that writes the backup. That is the Raft leader, unless another living node has better settings.
func (e election) writer(leader placement.NodeID) placement.NodeID {
	hasWon := func(one vote.Ballot) bool { return one.Alive && one.Value != 0 && one.Value == e.destination }
	hasBackup := func(one vote.Ballot) bool { return one.Alive && one.Value != 0 }

	at := slices.IndexFunc(e.destinations, func(one vote.Ballot) bool { return one.ID == leader })
	if at < 0 || !e.destinations[at].Known { // Its settings have yet to arrive.
		return leader
	}
	for _, isFit := range []func(vote.Ballot) bool{hasWon, hasBackup} {
		if isFit(e.destinations[at]) {
			return leader
		}
		if i := slices.IndexFunc(e.destinations, isFit); i >= 0 {
			return e.destinations[i].ID
		}
	}
	return leader
}

// isWriter is false on all nodes while there is no Raft leader.
func (b *Backup) isWriter(e election) bool {
	leader, ok := b.opts.Peers.Leader()
	return ok && e.writer(leader) == b.opts.Peers.Self()
}

// Votes is what every node knows about the settings of the backup.
type Votes struct {
	// Minorities has the names of the living nodes that have lost the vote, by DestinationSetting or KeepSetting.
	Minorities map[string][]string
	// Shortening is nil unless a shorter Keep waits to take effect.
	Shortening *Shortening
}

// Votes does not block.
func (b *Backup) Votes() Votes {
	e, votes := b.election(), Votes{Minorities: map[string][]string{}}
	if names := e.destinations.Outliers(e.destination); len(names) > 0 {
		votes.Minorities[DestinationSetting] = names
	}
	if names := e.keeps.Outliers(uint64(e.keep)); len(names) > 0 {
		votes.Minorities[KeepSetting] = names
	}
	if e.keep < e.recorded.inForce() {
		votes.Shortening = e.recorded.shortening()
	}
	return votes
}
