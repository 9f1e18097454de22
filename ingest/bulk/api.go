package bulk

import (
	"cmp"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/expiry"
)

const (
	// Path is the URL path of the endpoint.
	Path = "/api/v1/import/chunks"
	// ContentType is the media type of a request body, which is one bundle.
	ContentType = "application/vnd.barograph.bundle"
)

// Target describes which samples a cluster accepts. Times are in milliseconds, and advance with its clock.
type Target struct {
	// ClusterID identifies the cluster, or the standalone node.
	ClusterID string `json:"clusterId"`
	// Time is the cluster's time. It is 0 before release 0.9.0.
	Time int64 `json:"time,omitempty"`
	// SizeCut is nil unless the request has the Time of an earlier Target, and size limits delete samples.
	SizeCut *SizeCut `json:"sizeCut,omitempty"`
	// Oldest and Newest are the bounds of the accepted timestamps. Samples outside of them are rejected.
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
	// OldestRaw is the time before which samples are downsampled. It equals Oldest if the cluster does not downsample.
	OldestRaw int64 `json:"oldestRaw"`
	// Retention is the retention in the syntax of --storage.retention.
	Retention string `json:"retention"`
	// Rules are the retention rules in force. Users with a scope do not get them.
	Rules expiry.Rules `json:"rules,omitempty"`
	// HidesRules is set if there are retention rules, but the user does not get them.
	HidesRules bool `json:"hidesRules,omitempty"`
	// ForcedLabels are the names of the labels that the user's scope adds to its series.
	ForcedLabels []string `json:"forcedLabels,omitempty"`
	// MaxBodyBytes is the maximum size of a request body.
	MaxBodyBytes int64 `json:"maxBodyBytes"`
	// TextAsChunks is set if the samples of a text import may be sent as chunks, with the same result.
	TextAsChunks bool `json:"textAsChunks,omitempty"`
	// ChecksReceived is set if SenderOptions.Received may be used.
	ChecksReceived bool `json:"checksReceived,omitempty"`
}

// Result counts the samples of an import. A window counts with its first and its last sample.
type Result struct {
	// Samples is the number of accepted samples, including those that the cluster already had.
	Samples int64 `json:"samples"`
	// Rejected has at most one entry for each reason.
	Rejected []Rejection `json:"rejected"`
	// Displaced is how many of the Samples are not stored, because they overlap a downsampled window that may lack them.
	// FirstDisplaced describes the first series with such samples.
	Displaced      int64  `json:"displaced,omitempty"`
	FirstDisplaced string `json:"firstDisplaced,omitempty"`
	// Conflicts describes the Samples that are not stored because the cluster keeps other values for their timestamps.
	Conflicts Conflicts `json:"conflicts,omitzero"`
	// Replaced counts the downsampled windows that the Samples have replaced, although these had other samples too. FirstReplaced
	// describes the first series with such windows.
	Replaced      int64  `json:"replaced,omitempty"`
	FirstReplaced string `json:"firstReplaced,omitempty"`
}

// LeftOut returns the number of accepted samples that the cluster does not have.
func (r *Result) LeftOut() int64 { return r.Displaced + r.Conflicts.Samples }

// Stored returns the number of accepted samples that the cluster has.
func (r *Result) Stored() int64 { return r.Samples - r.LeftOut() }

// Conflicts describes samples that have lost against other values with the same timestamps.
type Conflicts struct {
	Samples int64 `json:"samples"`
	// First describes the first series that has some. Mint and Maxt cover all of them.
	First string `json:"first"`
	Mint  int64  `json:"mint"`
	Maxt  int64  `json:"maxt"`
}

func (c *Conflicts) add(o Conflicts) {
	switch {
	case o.Samples == 0:
	case c.Samples == 0:
		*c = o
	default:
		c.Samples, c.Mint, c.Maxt = c.Samples+o.Samples, min(c.Mint, o.Mint), max(c.Maxt, o.Maxt)
	}
}

// Rejection describes the samples that were rejected for one reason.
type Rejection struct {
	// ID is the error ID, and Message says what it means.
	ID      string `json:"id"`
	Message string `json:"message"`
	// First describes the first series or chunk that was rejected.
	First   string `json:"first"`
	Samples int64  `json:"samples"`
}

// maxRejections limits the entries of a Result, whose IDs may come from a server.
const maxRejections = 64

// reject counts rejected samples. first is called only for the first rejection with that reason.
func (r *Result) reject(why ingest.Reason, samples int64, first func() string) {
	if known := r.rejection(why.ID()); known != nil {
		known.Samples += samples
		return
	}
	r.Rejected = append(r.Rejected, Rejection{ID: why.ID(), Message: why.Message(), First: ingest.Clip(first()), Samples: samples})
}

func (r *Result) rejection(id string) *Rejection {
	for i := range r.Rejected {
		if r.Rejected[i].ID == id {
			return &r.Rejected[i]
		}
	}
	return nil
}

// AddLeftOut adds the displaced samples, the conflicts and the replaced windows of another result, but not its Samples.
func (r *Result) AddLeftOut(o Result) {
	r.Displaced += o.Displaced
	r.FirstDisplaced = cmp.Or(r.FirstDisplaced, o.FirstDisplaced)
	r.Conflicts.add(o.Conflicts)
	r.Replaced += o.Replaced
	r.FirstReplaced = cmp.Or(r.FirstReplaced, o.FirstReplaced)
}

// add adds the counts of another result.
func (r *Result) add(o Result) {
	r.Samples += o.Samples
	r.AddLeftOut(o)
	for _, rej := range o.Rejected {
		switch known := r.rejection(rej.ID); {
		case known != nil:
			known.Samples += rej.Samples
		case len(r.Rejected) < maxRejections:
			r.Rejected = append(r.Rejected, rej)
		default:
			r.Rejected[maxRejections-1].Samples += rej.Samples
		}
	}
}

// total returns the number of accepted and rejected samples.
func (r *Result) total() int64 {
	n := r.Samples
	for _, rej := range r.Rejected {
		n += rej.Samples
	}
	return n
}
