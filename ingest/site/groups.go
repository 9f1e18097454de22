package site

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/standby"
)

// mergeGrace is how long a former primary leaves its groups as they are, so that its successor finds only its own changes.
const mergeGrace = 2 * time.Minute

func nameHash(g catalog.RuleGroup) uint64 {
	return xxhash.Sum64(fmt.Appendf(nil, "%q %q %q", g.Owner, g.Namespace, g.Name))
}

// hashRuleGroups returns standby.Fork.RuleGroups.
func hashRuleGroups(all []catalog.RuleGroup) map[uint64]uint64 {
	hashes := make(map[uint64]uint64, len(all))
	for _, g := range all {
		hashes[nameHash(g)] = xxhash.Sum64(fmt.Appendf(nil, "%t %t %s", g.Global, g.PartialResponse, g.Definition))
	}
	return hashes
}

// mergeRuleGroups returns the groups that only the other site has changed since a fork, with no definition if it has removed them.
// conflicts are its versions of those that both have changed.
func mergeRuleGroups(base map[uint64]uint64, own, theirs []catalog.RuleGroup) (changes, conflicts []catalog.RuleGroup) {
	ownHashes, theirHashes := hashRuleGroups(own), hashRuleGroups(theirs)
	for _, g := range own {
		name := nameHash(g)
		if _, kept := theirHashes[name]; !kept && ownHashes[name] == base[name] {
			changes = append(changes, catalog.RuleGroup{Owner: g.Owner, Namespace: g.Namespace, Name: g.Name})
		}
	}

	for _, g := range theirs {
		name := nameHash(g)
		switch {
		case theirHashes[name] == base[name] || theirHashes[name] == ownHashes[name]:
		case ownHashes[name] == base[name]:
			changes = append(changes, g)
		default:
			conflicts = append(conflicts, g)
		}
	}
	return changes, conflicts
}

// applyRuleGroups applies the changes that a former primary has made since a fork. With onlyNew, it takes only the new groups.
func (s *Site) applyRuleGroups(ctx context.Context, fork standby.Fork, theirs []catalog.RuleGroup, onlyNew bool) error {
	changes, conflicts := mergeRuleGroups(fork.RuleGroups, s.opts.Groups().RuleGroups, theirs)
	for _, g := range conflicts {
		s.opts.Logger.Warn("Both sites have changed a rule group; discarding the version of the former primary", "group", g.String(), "discarded", g.Definition)
	}

	for _, g := range changes {
		if _, existed := fork.RuleGroups[nameHash(g)]; existed && onlyNew {
			s.opts.Logger.Warn("The former primary has lost data, so its version of a rule group may be outdated; discarding it", "group", g.String(), "discarded", g.Definition)
			continue
		}
		s.opts.Logger.Info("Applying a change of a rule group from the former primary", "group", g.String(), "removed", g.Definition == "")
		if err := s.opts.SetRuleGroup(ctx, g); err != nil {
			return fmt.Errorf("rule group %.200q of the former primary: %w", g, err)
		}
	}
	return nil
}

// Mirror implements standby.Options.Mirror. Until the primary has fetched this site's own groups, it changes none of them.
func (s *Site) Mirror(ctx context.Context, c *catalog.Catalog, prune bool) error {
	state := s.cursor().Site
	if state.Resigned == 0 || state.Drill {
		return s.opts.Mirror(ctx, c, prune)
	}
	if s.opts.Clock.Since(time.UnixMilli(state.Resigned)) < mergeGrace {
		return nil
	}
	return s.opts.Mirror(ctx, additions(c, s.opts.Groups(), state.Fork.RuleGroups), false)
}

// keepsGroups reports whether this site keeps the groups that its primary has lost.
func (s *Site) keepsGroups(m standby.Cursor) bool {
	return !m.IsPrimary() && s.opts.Clock.Now().Before(m.KeepsGroupsUntil())
}

// additions returns the entries of the primary's catalog that this site lacks, and has not removed since the fork.
func additions(theirs, own *catalog.Catalog, base map[uint64]uint64) *catalog.Catalog {
	rules := hashRuleGroups(own.RuleGroups)
	maps.Copy(rules, base)
	pushed := map[string]bool{}
	for _, g := range own.PushedGroups {
		pushed[g.Key] = true
	}

	added := &catalog.Catalog{PushTarget: theirs.PushTarget, Alerting: maps.Clone(theirs.Alerting)}
	added.RuleGroups = slices.DeleteFunc(slices.Clone(theirs.RuleGroups), func(g catalog.RuleGroup) bool { return rules[nameHash(g)] != 0 })
	added.PushedGroups = slices.DeleteFunc(slices.Clone(theirs.PushedGroups), func(g catalog.PushedGroup) bool { return pushed[g.Key] })
	maps.DeleteFunc(added.Alerting, func(key string, _ []byte) bool { return own.Alerting[key] != nil })
	return added
}
