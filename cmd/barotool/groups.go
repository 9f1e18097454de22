package main

import (
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// groupLine describes a record in the lists of pushed series.
type groupLine struct {
	Group  string   `json:"group"`
	Ended  bool     `json:"ended,omitempty"`
	Labels string   `json:"labels,omitempty"` // common to all its series
	Series []string `json:"series,omitempty"` // fingerprints
	Ending []string `json:"ending,omitempty"`
	Scope  string   `json:"scope,omitempty"`
	Shared bool     `json:"shared,omitempty"`
}

func (g groupLine) String() string {
	if g.Ended {
		return g.Group + " has ended"
	}
	s := fmt.Sprintf("%s: %d series of %s: %s", g.Group, len(g.Series), g.Labels, strings.Join(g.Series, " "))
	if len(g.Ending) > 0 {
		s += "; ending: " + strings.Join(g.Ending, " ")
	}
	if g.Shared {
		s += "; shared"
	}
	if g.Scope != "" {
		s += "; scope: " + g.Scope
	}
	return s
}

// dumpGroups prints the records of the file in order. The last record of a group is the valid one.
func (d *dump) dumpGroups(path string) error {
	var failed error
	keep := func(err error) {
		if failed == nil {
			failed = err
		}
	}
	damaged, err := grouping.ReadFile(d.fs, path, func(g grouping.Group, list []byte) {
		line := groupLine{Group: g.String(), Ended: len(list) == 0}
		if !line.Ended {
			l, err := grouping.DecodeList(list)
			if err != nil {
				keep(d.printDamage(line.Group, err))
				return
			}
			s, err := grouping.DecodeScope(l.Scope)
			if err != nil {
				keep(d.printDamage(line.Group, err))
				return
			}
			if s != nil {
				line.Scope = s.String()
			}
			line.Labels, line.Series, line.Ending = l.Common.String(), fingerprints(l.Stay), fingerprints(l.Ends)
			line.Shared = l.Turns != grouping.NoTurns
		}
		keep(d.print("group", line))
	})
	if err != nil {
		return err
	}
	if failed == nil && damaged > 0 {
		failed = d.printDamage(d.fs.PathBase(path), fmt.Errorf("%d bytes at the end", damaged))
	}
	return failed
}

func fingerprints(all []series.Fingerprint) (texts []string) {
	for _, fp := range all {
		texts = append(texts, fmt.Sprintf("%016x", uint64(fp)))
	}
	return texts
}
