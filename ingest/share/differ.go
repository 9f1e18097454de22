package share

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/placement"
)

// DifferFor is how long the jobs or targets of two nodes may differ before the log warns.
const DifferFor = 5 * time.Minute

// Job describes a node's scrape job, for comparison with other nodes.
type Job struct {
	Name string `json:"name"`
	// Config is a hash of the job's configuration.
	Config uint64 `json:"config"`
	// Targets is the number of targets, and Sum the sum of the hashes of their public labels. Targets on localhost don't
	// count, since each node has its own.
	Targets int    `json:"targets"`
	Sum     uint64 `json:"sum"`
	// Discoveries has the state of each service discovery of the job, except for static targets.
	Discoveries []Discovery `json:"-"`
	// Zones is a digest of the zones that its targets name, or 0 if none names one.
	Zones uint64 `json:"zones,omitempty"`
}

// Digest returns the digests of jobs and of their targets, independent of their order.
func Digest(jobs []Job) (configs, targets uint64) {
	jobs = slices.SortedFunc(slices.Values(jobs), func(a, b Job) int { return cmp.Compare(a.Name, b.Name) })
	var c, t []byte
	for _, j := range jobs {
		c = binary.LittleEndian.AppendUint64(append(append(c, j.Name...), 0), j.Config)
		t = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(append(append(t, j.Name...), 0), uint64(j.Targets)), j.Sum)
	}
	return xxhash.Sum64(c), xxhash.Sum64(t)
}

// Compare returns the jobs in which two nodes, named a and b, differ.
func Compare(a string, ofA []Job, b string, ofB []Job) (words []string) {
	both := map[string][2]*Job{}
	for i, jobs := range [][]Job{ofA, ofB} {
		for k := range jobs {
			pair := both[jobs[k].Name]
			pair[i] = &jobs[k]
			both[jobs[k].Name] = pair
		}
	}
	for _, name := range slices.Sorted(maps.Keys(both)) {
		switch x, y := both[name][0], both[name][1]; {
		case x == nil:
			words = append(words, fmt.Sprintf("%s has no job %q", a, name))
		case y == nil:
			words = append(words, fmt.Sprintf("%s has no job %q", b, name))
		case x.Config != y.Config:
			words = append(words, fmt.Sprintf("job %q is configured differently", name))
		case x.Targets != y.Targets:
			words = append(words, fmt.Sprintf("job %q has %d targets on %s and %d on %s", name, x.Targets, a, y.Targets, b))
		case x.Sum != y.Sum:
			words = append(words, fmt.Sprintf("job %q has %d targets on both, with different labels", name, x.Targets))
		case x.Zones != y.Zones:
			words = append(words, fmt.Sprintf("job %q has the same targets on both, with different values of __zone__", name))
		}
	}
	return words
}

// Differences finds the nodes whose jobs or targets have differed from this node's for DifferFor. Service discovery reaches
// each node at a different time, so targets count as equal if this node had them within that time. It is not safe for
// concurrent use.
type Differences struct {
	known map[[2]uint64]time.Time // this node's digests, and when they were last current
	since map[placement.NodeID]time.Time
}

// Look compares the status of all nodes at a time, and returns those that have differed for too long.
func (d *Differences) Look(now time.Time, own NodeState, others map[placement.NodeID]NodeState) (differ []placement.NodeID) {
	if d.known == nil {
		d.known, d.since = map[[2]uint64]time.Time{}, map[placement.NodeID]time.Time{}
	}
	d.known[[2]uint64{own.Jobs, own.Known}] = now
	maps.DeleteFunc(d.known, func(_ [2]uint64, last time.Time) bool { return now.Sub(last) > DifferFor })
	for id, w := range others {
		_, same := d.known[[2]uint64{w.Jobs, w.Known}]
		if !own.Discovers || !w.Discovers { // Otherwise only the files can be compared.
			same = w.Jobs == own.Jobs
		}
		if same {
			delete(d.since, id)
		} else if d.since[id].IsZero() {
			d.since[id] = now
		}
	}
	for id, since := range d.since {
		if _, there := others[id]; !there {
			delete(d.since, id)
		} else if now.Sub(since) >= DifferFor {
			differ = append(differ, id)
		}
	}
	slices.SortFunc(differ, placement.NodeID.Compare)
	return differ
}
