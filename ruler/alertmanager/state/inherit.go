package state

import (
	"cmp"
	"context"
	"fmt"
)

// Inherit takes over the alerts that only a former primary has announced, so that receivers learn of their end. exported has the
// records of that site, and since is the time from which this site may lack its notifications. Like the alerts that a standby has
// mirrored, these cause no notification until a rule or a sender confirms them, and are resolved if none does.
func (c Client) Inherit(ctx context.Context, exported map[string][]byte, since int64) error {
	view, _ := c.View()
	missing := map[Hash][]*Alert{} // by the hash of their labels
	var entries []*Entry
	for _, text := range exported {
		r, err := DecodeRecord(text)
		switch {
		case err != nil:
		case r.Alert != nil && cmp.Or(view.Posted[r.Alert.ID()], view.Own[r.Alert.ID()]) == nil:
			key := HashOf(r.Alert.Labels)
			missing[key] = append(missing[key], r.Alert)
		case r.Entry != nil && (r.Entry.At >= since || len(r.Entry.Uncertain) > 0):
			entries = append(entries, r.Entry)
		}
	}

	inherited := map[string][]byte{}
	add := func(r Record) { inherited[r.Key()] = r.Encode() }
	for _, theirs := range entries {
		next := *cmp.Or(view.Log[theirs.Key], &Entry{Key: theirs.Key, At: theirs.At, Data: theirs.Data})
		var announced Set
		for _, known := range []Set{theirs.Firing, theirs.Uncertain} {
			for _, key := range known {
				if len(missing[key]) > 0 && !next.Firing.Has(key) {
					announced = append(announced, key)
				}
			}
		}
		if len(announced) == 0 {
			continue
		}

		for _, key := range announced {
			for _, a := range missing[key] {
				add(Record{Alert: a})
			}
		}
		// This site may have sent a later notification, so it is uncertain what the receiver believes.
		next.Uncertain = NewSet(append(announced, next.Uncertain...))
		add(Record{Entry: &next})
	}

	if _, err := c.send(ctx, inherited, replace); err != nil {
		return fmt.Errorf("inherit alerts: %w", err)
	}
	return nil
}
