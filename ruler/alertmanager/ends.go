package alertmanager

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// The mark "shared" needs the link. Without it, one site may send the end of an alert after the other one has announced it, and
// neither log shows that the receiver now believes it to be over. The history does, so each site exports the ends that it has sent.

// endsRetention is how long an end is exported. After a longer time without the link, repeat_interval corrects the receiver.
const endsRetention = 24 * time.Hour

// laneEnds has the alerts whose last notification in a lane was their end.
type laneEnds struct {
	Key state.Hash `json:"key"`
	// Sent has the times of these notifications in milliseconds, by the IDs of the alerts.
	Sent map[state.Hash]int64 `json:"sent"`
}

// endsIn returns the ends in a history, the oldest notification first, by the keys of their lanes.
func endsIn(history []*state.Notification, now time.Time) map[state.Hash]map[state.Hash]int64 {
	all, oldest := map[state.Hash]map[state.Hash]int64{}, now.Add(-endsRetention).UnixMilli()
	for _, n := range history {
		if n.Err != "" || n.At < oldest {
			continue
		}
		for _, id := range n.Firing {
			delete(all[n.Key], id)
		}
		for _, id := range n.Resolved {
			if all[n.Key] == nil {
				all[n.Key] = map[state.Hash]int64{}
			}
			all[n.Key][id] = n.At
		}
	}
	return all
}

// exportEnds adds the ends in a history to exported records.
func exportEnds(records map[string][]byte, history []*state.Notification, now time.Time) {
	for key, sent := range endsIn(history, now) {
		if len(sent) > 0 {
			records[fmt.Sprintf("4/ends/%016x", uint64(key))], _ = json.Marshal(siteRecord{Ends: &laneEnds{key, sent}}) // Numbers can always be encoded.
		}
	}
}

// endedAfter returns the keys of the lane's firing alerts whose ends were sent after a time.
func (l *lane) endedAfter(sent map[state.Hash]int64, after int64) (keys state.Set) {
	for id, at := range sent {
		if it := l.members[id]; it != nil && !it.Resolved && at > after {
			keys = append(keys, it.key)
		}
	}
	return state.NewSet(keys)
}
