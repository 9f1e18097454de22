package backup

import (
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// Status describes the backup of a cluster to its users.
type Status struct {
	// Destination is the bucket or directory, without credentials.
	Destination     string  `json:"destination"`
	IntervalSeconds float64 `json:"intervalSeconds"`
	// LastComplete is when the last complete backup began. If there is none, it is zero, and AgeSeconds counts from the first
	// attempt.
	LastComplete time.Time `json:"lastComplete,omitzero"`
	AgeSeconds   float64   `json:"ageSeconds"`
	// BacklogSeconds is the length of the time ranges with changes that the last backup did not copy.
	BacklogSeconds float64 `json:"backlogSeconds"`
	// LastError is left to the caller, since only the writer's Backup.LastError is current.
	LastError string `json:"lastError,omitempty"`
}

// Status returns what every node knows about the backup, or nil if none is configured.
func (b *Backup) Status() *Status {
	d := b.destination.Load()
	s, ok := b.status()
	if d == nil || !ok {
		return nil
	}
	status := &Status{
		Destination: d.Bucket.String(), IntervalSeconds: s.interval.Seconds(), AgeSeconds: s.age.Seconds(), BacklogSeconds: s.backlog.Seconds(),
	}
	if s.CompleteAt != 0 {
		status.LastComplete = time.UnixMilli(s.CompleteAt).UTC()
	}
	return status
}

// Health is the state of the backup from which a node detects its problems.
type Health struct {
	// Age, Interval and Backlog are as in Status.
	Age, Interval, Backlog time.Duration
	// CompleteAt is when the last complete backup began, in Unix milliseconds, or 0.
	CompleteAt int64
	// Forked is set if another cluster has written backups too. Vanished is set on the writer if earlier backups are gone.
	Forked, Vanished bool
	// Unshared is the number of nodes that do not see the backup.
	Unshared int
	// Loss covers the samples that the backup has and the cluster has lost. It is nil if there are none.
	Loss *archive.Range
}

// Health returns the zero value if no backup is configured.
func (b *Backup) Health() Health {
	s, _ := b.status()
	return Health{
		Age: s.age, Interval: s.interval, Backlog: s.backlog, CompleteAt: s.CompleteAt, Forked: s.Forked, Vanished: s.vanished, Unshared: s.Unshared, Loss: s.Loss,
	}
}
