package ruler

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// RestoreGroup adds a group of the rule API from a backup, and reports false if its name is taken. It validates the group as
// SetGroup does, but accepts an unknown owner, whose group is paused. The alerts of its first evaluation continue from the
// samples of ALERTS_FOR_STATE at the time of the backup, which is in Unix milliseconds; 0 means now.
func (r *Ruler) RestoreGroup(ctx context.Context, s ledger.Source, at int64) (added bool, err error) {
	if err := checkOwner(s.Owner); err != nil {
		return false, err
	}
	key := s.Key()
	if view, _ := r.opts.Ledger.View(); view.Group(key) != nil {
		return false, nil
	}
	group, release, err := r.validate(ctx, s.Namespace, []byte(s.YAML), r.settings.Load().Rules)
	defer release()
	if err != nil {
		return false, err
	}
	if group.Name != s.Name {
		return false, &InvalidError{fmt.Errorf("its definition has the name %.200q", group.Name)}
	}
	if err := r.checkSlashes(key); err != nil {
		return false, err
	}
	if now := r.opts.Clock.Now().UnixMilli(); at <= 0 || at > now {
		at = now
	}
	s.YAML = group.YAML
	_, err = r.change(ctx, &ledger.Command{Carry: &ledger.Record{Source: s, Origin: ledger.FromAPI, Restored: at}})
	if refused, ok := errors.AsType[*ledger.RefusedError](err); ok {
		return false, &InvalidError{refused}
	}
	if err != nil {
		return false, err
	}
	return true, r.await(ctx, func(v *ledger.View) bool { return v.Group(key) != nil })
}

// MirrorGroups stores the groups that the rule API of a primary has, and with prune removes all others of this rule API. It
// only checks their expressions against the limits of queries, since they will be compiled. Other limits of a standby must not
// cost it rules. If a group is rejected, the others are still stored.
func (r *Ruler) MirrorGroups(ctx context.Context, all []ledger.Source, prune bool) error {
	wanted := make(map[rules.Key]bool, len(all))
	for _, s := range all {
		wanted[s.Key()] = true
	}
	for _, g := range r.Managed("") {
		if wanted[g.Key] || !prune {
			continue
		}
		if err := r.set(ctx, ledger.Set{Owner: g.Key.Owner, Namespace: g.Key.Namespace, Name: g.Key.Name}); err != nil && !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("remove rule group %.200q: %w", g.Key, err)
		}
		r.opts.Logger.Info("Removed a rule group that the primary does not have", "group", g.Key.String())
	}
	view, _ := r.opts.Ledger.View()
	var rejected error
	for _, s := range all {
		key := s.Key()
		if g := view.Group(key); s.Name == "" || s.YAML == "" || g != nil && g.Origin == ledger.FromAPI && g.Source() == s {
			continue // Without a name or a text, the command would remove groups.
		}
		err := r.checkExprs(ctx, s)
		if err == nil {
			err = r.set(ctx, ledger.Set{Source: s})
		}
		if err != nil {
			rejected = fmt.Errorf("store rule group %.200q: %w", key, err)
			if _, ok := errors.AsType[*InvalidError](err); !ok {
				break
			}
		}
	}
	return rejected
}

// MirrorGroup is MirrorGroups for one group, which is removed if it has no text.
func (r *Ruler) MirrorGroup(ctx context.Context, s ledger.Source) error {
	if s.YAML != "" || s.Name == "" {
		return r.MirrorGroups(ctx, []ledger.Source{s}, false)
	}
	if err := r.set(ctx, ledger.Set{Source: s}); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}

// checkExprs returns an error if an expression of a group exceeds the limits of queries.
func (r *Ruler) checkExprs(ctx context.Context, s ledger.Source) error {
	g := rules.Outline(s.Namespace, rules.Text{Name: s.Name, YAML: s.YAML}, r.settings.Load().Rules)
	for i := range g.Rules {
		account, release := r.opts.Limits.UploadAccount(ctx)
		err := account.CheckExpr(g.Rules[i].Query())
		if release(); isTemporary(err) {
			return err
		} else if err != nil {
			return &InvalidError{err}
		}
	}
	return nil
}
