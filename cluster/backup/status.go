package backup

import "time"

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
