package ingest

import (
	"crypto/sha256"
	"slices"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// ScopeID identifies a scope. It is the same on all nodes and after a restart. The zero value means no scope.
type ScopeID [16]byte

// scoping is the part of the scratch memory that describes the scope of a batch.
type scoping struct {
	scope   *scope.Scope
	scopeID ScopeID
	salt    Key    // distinguishes the keys of the scope and the relabeling rules from those of all others
	refsOf  uint32 // the Batch.RefsOf of references that were assigned under this scope
	keyText []byte
}

// setScope sets the scope of the next batch, which may be nil.
func (w *Writer) setScope(s *scoping, sc *scope.Scope) {
	*s = scoping{scope: sc, refsOf: w.number, keyText: s.keyText}
	if sc == nil {
		return
	}
	s.keyText = append(s.keyText[:0], sc.Key()...)
	sum := sha256.Sum256(s.keyText)
	copy(s.scopeID[:], sum[:])
	s.salt = w.salts.Sum(s.scopeID[:])
	s.refsOf = uint32(s.salt.Lo>>32) | 1
}

// toggleSalt adds a salt to the keys of runs, or removes it again. Equal label bytes of two scopes then have different
// keys, so a hit in the cache implies that the series has passed the check of this very scope.
func toggleSalt(runs []Run, salt Key) {
	for i := range runs {
		k := &runs[i].Key
		k.Hi ^= salt.Hi
		k.Lo ^= salt.Lo
	}
}

// stillInScope returns an error if a series has left its scope because the Elector has removed one of its labels.
func stillInScope(sc *scope.Scope, pairs []series.Pair) error {
	for _, m := range sc.Matchers() {
		if !m.Matches("") && !slices.ContainsFunc(pairs, func(p series.Pair) bool { return string(p.Name) == m.Name }) {
			return Errorf(OutOfScope, "%s, but HA deduplication removes that label", &scope.Violation{Matcher: m})
		}
	}
	return nil
}
