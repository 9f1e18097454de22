package grouping

import (
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// A series has the labels of its group. So two groups can have the same series only if they have the same job, and other label names
// in their keys. For each such set of names, the labels of a series name the one group that may have it too. Merged covers the
// groups whose keys relabeling changes.

// form is a key with empty values.
type form string

func formOf(g Group) form {
	var names series.Labels
	for name := range g.Labels {
		names = series.AppendPair(names, name, "")
	}
	return form(names)
}

// maxForms limits the forms of a job that are searched, and so the cost of a push. A job usually has one or two.
const maxForms = 64

// Index knows which forms the keys of each job have. The zero value is empty, and any goroutine may use it.
type Index struct {
	mu      sync.Mutex
	jobs    map[string]*jobForms
	changes uint64
	recent  [maxRecent]Group // the last changed lists, by changes modulo maxRecent
}

// maxRecent is how many changes Merged may be behind before it reads all lists again.
const maxRecent = 4096

type jobForms struct {
	groups  map[form]int
	changed uint64 // Index.changes at the last change of one of its lists
}

// Update records that a list has changed. had and has say whether the group had one before, and has one now.
func (x *Index) Update(g Group, had, has bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name, f := g.Job(), formOf(g)
	job := x.jobs[name]
	if job == nil {
		if x.jobs == nil {
			x.jobs = map[string]*jobForms{}
		}
		job = &jobForms{groups: map[form]int{}}
		x.jobs[name] = job
	}

	x.recent[x.changes%maxRecent] = g
	x.changes++
	job.changed = x.changes
	if has {
		job.groups[f]++
	}
	if had {
		job.groups[f]--
	}
	if job.groups[f] == 0 {
		delete(job.groups, f)
	}
	if len(job.groups) == 0 {
		delete(x.jobs, name)
	}
}

// changedSince returns the groups whose lists have changed after a number of changes, and the present number. complete is false if
// they are not known any more.
func (x *Index) changedSince(since uint64) (changed []Group, changes uint64, complete bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if since > x.changes || x.changes-since > maxRecent {
		return nil, x.changes, false
	}
	for i := since; i < x.changes; i++ {
		changed = append(changed, x.recent[i%maxRecent])
	}
	return changed, x.changes, true
}

// otherForms returns the forms of a group's job, except for its own.
func (x *Index) otherForms(g Group) (forms []form, changed uint64) {
	own := formOf(g)
	x.mu.Lock()
	defer x.mu.Unlock()
	job := x.jobs[g.Job()]
	if job == nil {
		return nil, 0
	}
	for f := range job.groups {
		if len(forms) == maxForms {
			break
		}
		if f != own {
			forms = append(forms, f)
		}
	}
	return forms, job.changed
}

// Rivals finds the other groups that have a series of one group. It reads each list only once, so it should not be kept.
type Rivals struct {
	// Revision changes whenever a list of the job does.
	Revision uint64

	lists Lists
	forms []form
	stay  map[Group][]series.Fingerprint
	key   series.Labels // a buffer
}

// NewRivals returns the Rivals of a group, or nil if it can't have any.
func NewRivals(lists Lists, g Group) *Rivals {
	forms, changed := lists.Index().otherForms(g)
	if len(forms) == 0 {
		return nil
	}
	return &Rivals{Revision: changed, lists: lists, forms: forms, stay: map[Group][]series.Fingerprint{}}
}

// Find returns another group in which a series continues. It needs its labels as they were pushed, and its fingerprint as it is stored.
func (r *Rivals) Find(pushed series.Labels, stored series.Fingerprint) (other Group, found bool) {
	for _, f := range r.forms {
		r.key = r.key[:0]
		for name := range series.Labels(f).All() {
			r.key = series.AppendPair(r.key, name, pushed.Get(string(name)))
		}
		if _, found := slices.BinarySearch(r.seriesOf(r.key), stored); found {
			return Group(r.key), true
		}
	}
	return "", false
}

// seriesOf returns the series that continue in the group with these labels.
func (r *Rivals) seriesOf(key series.Labels) []series.Fingerprint {
	if stay, known := r.stay[Group(key)]; known {
		return stay
	}
	encoded := r.lists.Get(Group(key))
	if encoded == nil {
		return nil
	}
	list, _ := DecodeList(encoded) // A damaged list has no series that continue.
	r.stay[Group(key)] = list.Stay
	return list.Stay
}
