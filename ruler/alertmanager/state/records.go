package state

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Record is an alert, a silence or an entry of the log, as a catalog carries it.
type Record struct {
	Alert   *Alert   `json:"alert,omitempty"`
	Silence *Silence `json:"silence,omitempty"`
	Entry   *Entry   `json:"entry,omitempty"`
}

// Import adds the records of another cluster.
type Import struct {
	Records []Record `json:"records,omitempty"`
	// ExpireAt is when the posted alerts among them expire, unless they are posted again.
	ExpireAt int64 `json:"expireAt,omitempty"`
	// Mirror is set on a standby. Records then replace those with the same key, instead of being skipped.
	Mirror bool `json:"mirror,omitempty"`
	// Remove has records that the standby's primary no longer has. Only their keys count.
	Remove []Record `json:"remove,omitempty"`
}

// Records returns the alerts, silences and log of the view, in any order.
func (v *View) Records() []Record {
	all := make([]Record, 0, len(v.Posted)+len(v.Own)+len(v.Silences)+len(v.Log))
	for _, alerts := range []map[Hash]*Alert{v.Posted, v.Own} {
		for _, a := range alerts {
			stable := *a
			if stable.UpdatedAt = 0; !a.Resolved {
				stable.EndsAt = 0
			}
			all = append(all, Record{Alert: &stable})
		}
	}
	for _, s := range v.Silences {
		all = append(all, Record{Silence: s})
	}
	for _, e := range v.Log {
		all = append(all, Record{Entry: e})
	}
	return all
}

// Key identifies a valid record. Keys sort in the order in which records must be imported: an alert must not arrive before the
// silences and log entries that keep it from being notified.
func (r Record) Key() string {
	switch {
	case r.Alert != nil:
		return fmt.Sprintf("3/alert/%016x", uint64(r.Alert.ID()))
	case r.Silence != nil:
		return "1/silence/" + r.Silence.ID
	}
	return fmt.Sprintf("2/log/%016x", uint64(r.Entry.Key))
}

// Encode returns the record for a catalog.
func (r Record) Encode() []byte { return encode(r) }

// DecodeRecord is the inverse of Encode.
func DecodeRecord(b []byte) (r Record, err error) {
	if err := json.Unmarshal(b, &r); err != nil {
		return r, err
	}
	return r, r.validate()
}

func (r Record) validate() error {
	switch {
	case r == Record{}:
		return errors.New("the record is of an unknown kind")
	case r.Alert != nil && len(r.Alert.Labels) == 0:
		return errors.New("the alert has no labels")
	case r.Silence != nil && (r.Silence.ID == "" || len(r.Silence.Matchers) == 0):
		return errors.New("the silence has no ID or no matchers")
	}
	return nil
}

func (c *contents) importRecords(im *Import, res *Result) {
	for _, r := range im.Remove {
		switch {
		case r.Alert != nil:
			c.tableOf(r.Alert).remove(r.Alert.ID())
		case r.Silence != nil:
			c.silences.remove(r.Silence.ID)
		case r.Entry != nil:
			c.log.remove(r.Entry.Key)
		}
	}
	for _, r := range im.Records {
		switch err := r.validate(); {
		case err != nil:
			res.refuse(Invalid, err)
		case r.Alert != nil:
			if r.Alert.Rule == "" && !r.Alert.Resolved {
				r.Alert.EndsAt = im.ExpireAt
			}
			id, t := r.Alert.ID(), c.tableOf(r.Alert)
			im.add(t.rows[id] != nil, res, func() error { return t.put(id, r.Alert) })
		case r.Silence != nil:
			im.add(c.silences.rows[r.Silence.ID] != nil, res, func() error { return c.putSilence(r.Silence.ID, r.Silence) })
		default:
			im.add(c.log.rows[r.Entry.Key] != nil, res, func() error { return c.log.put(r.Entry.Key, r.Entry) })
		}
	}
}

func (im *Import) add(exists bool, res *Result, put func() error) {
	if exists && !im.Mirror {
		res.Skipped++
	} else if err := put(); err != nil {
		res.refuse(Full, err)
	}
}
