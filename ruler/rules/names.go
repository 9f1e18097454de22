package rules

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// MaxNameBytes limits the names of a group and of its rules in a new upload. Groups that are stored already, or that come from
// a file, a backup or another site, may have longer ones.
const MaxNameBytes = 1024

// Shorten returns a name, or a text that contains one, for logs, metrics and problems. Beyond MaxNameBytes, a hash takes the
// place of the rest, so different names stay different.
func Shorten(name string) string {
	if len(name) <= MaxNameBytes {
		return name
	}
	return excerpt.Head(name, MaxNameBytes, fmt.Sprintf("…%016x", xxhash.Sum64String(name)))
}

// checkNames returns an error if the name of the group, or of one of its rules, is too long for a new upload.
func (g *group) checkNames() error {
	if len(g.Name) > MaxNameBytes {
		return fmt.Errorf("the name of the group has %d bytes; the limit is %d", len(g.Name), MaxNameBytes)
	}
	for i, r := range g.Rules {
		if n := max(len(r.Alert), len(r.Record)); n > MaxNameBytes {
			return fmt.Errorf("group %.200q, rule %d: the name has %d bytes; the limit is %d", g.Name, i+1, n, MaxNameBytes)
		}
	}
	return nil
}
