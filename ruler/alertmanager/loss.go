package alertmanager

import (
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/protocol"
)

// lossKey has a gossip entry of each node that has delivered SamplesLostAlert, for as long as its cause lasts.
const lossKey = "loss.announced"

// LossAnnounced reports whether a receiver has got SamplesLostAlert for the present loss. Only a few nodes send it, but all that
// evaluate rules wait for it.
func LossAnnounced(p peers.Peers) bool {
	for _, entry := range p.Published(lossKey) {
		if len(entry.Value) > 0 && p.Alive(entry.Node) { // The entry of a dead node may be about an earlier loss.
			return true
		}
	}
	return false
}

// publishLoss tells the other nodes whether this one has announced the present loss.
func (a *Alertmanager) publishLoss(alarms map[alarmKey]*alarmState, causes map[alarmKey]cause) {
	if !a.attached.Load() || !a.cluster.Peers.AllSupport(protocol.AnnouncedLosses) {
		return
	}

	var value []byte
	for key := range causes {
		if key.name == SamplesLostAlert && alarms[key].confirmed {
			value = []byte{1}
		}
	}

	// After an error, the next check tries again.
	if announced := value != nil; announced != a.announcedLoss && a.cluster.Peers.Publish(lossKey, value) == nil {
		a.announcedLoss = announced
	}
}
