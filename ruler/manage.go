package ruler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// maxNamespace and maxOwner are the maximum lengths of a namespace and of an owner, in bytes.
const maxNamespace, maxOwner = 256, 512

// Errors of the rule API.
var (
	// ErrNotFound is returned if there is no such group, or no group in the namespace.
	ErrNotFound = ledger.ErrNotFound
	// ErrFromFile is returned for changes of a group that is defined in a rule file.
	ErrFromFile = errors.New("the group is defined in a rule file; change it there")
)

// InvalidError says what is wrong with a request.
type InvalidError struct{ Err error }

func (e *InvalidError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *InvalidError) Unwrap() error { return e.Err }

// checkOwner returns an error unless the name is safe in a log. It may be empty.
func checkOwner(name string) error {
	if len(name) > maxOwner || !utf8.ValidString(name) || strings.ContainsFunc(name, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return &InvalidError{fmt.Errorf("the owner must be printable text of at most %d bytes", maxOwner)}
	}
	return nil
}

// Managed returns the groups of all owners that were stored by SetGroup, sorted by key: those of one namespace, or all if it
// is "".
func (r *Ruler) Managed(namespace string) []*ledger.Group {
	view, _ := r.opts.Ledger.View()
	return managed(view.Groups, namespace)
}

func managed(all []*ledger.Group, namespace string) (groups []*ledger.Group) {
	for _, g := range all {
		if g.Origin == ledger.FromAPI && (namespace == "" || g.Key.Namespace == namespace) {
			groups = append(groups, g)
		}
	}
	return groups
}

// SetGroup stores a rule group, or replaces the text of an existing one. It returns once the change is committed and applied
// on this node. A new group is local, and an existing one keeps its mode: tools that edit groups do not know of modes.
func (r *Ruler) SetGroup(ctx context.Context, owner, namespace string, text []byte) error {
	return r.setGroup(ctx, ledger.Set{Owner: owner, Namespace: namespace, KeepMode: true}, text)
}

// SetGroupMode is SetGroup with a mode.
func (r *Ruler) SetGroupMode(ctx context.Context, owner, namespace string, text []byte, mode rules.Mode) error {
	return r.setGroup(ctx, ledger.Set{Owner: owner, Namespace: namespace, Mode: mode}, text)
}

// setGroup completes a command with the group in text, and proposes it.
func (r *Ruler) setGroup(ctx context.Context, c ledger.Set, text []byte) error {
	owner, namespace := c.Owner, c.Namespace
	if _, ok := r.user(owner); !ok {
		return &InvalidError{fmt.Errorf("the owner %.200q is not a user with the role rules", owner)}
	}
	opts := r.settings.Load().Rules
	opts.LimitNames = true
	group, release, err := r.validate(ctx, namespace, text, opts)
	defer release()
	if err != nil {
		return err
	}
	if r.opts.Uploaded != nil {
		r.opts.Uploaded(ctx, group.Name)
	}
	key := rules.Key{Owner: owner, Namespace: namespace, Name: group.Name}
	if err := cmp.Or(r.refuseFile(key), r.checkSlashes(key)); err != nil {
		return err
	}
	c.Name, c.YAML = group.Name, group.YAML
	if err := r.set(ctx, c); err != nil {
		return err
	}
	return r.await(ctx, func(v *ledger.View) bool {
		g := v.Group(key)
		return g != nil && g.YAML == c.YAML && (c.KeepMode || g.Mode == c.Mode)
	})
}

// validate parses a group that a client has sent. Its memory is accounted for until release is called, also after an error.
func (r *Ruler) validate(ctx context.Context, namespace string, text []byte, opts rules.Options) (group rules.Text, release func(), err error) {
	release = func() {}
	if err := checkNamespace(namespace); err != nil {
		return group, release, err
	}
	opts.Account, release = r.opts.Limits.UploadAccount(ctx)
	group, err = rules.Single(text, opts)
	if _, temporary := errors.AsType[*TemporaryError](err); err != nil && !temporary {
		err = &InvalidError{err}
	}
	return group, release, err
}

// RemoveGroup removes a group stored by SetGroup, or, without a name, all groups of the owner in a namespace.
func (r *Ruler) RemoveGroup(ctx context.Context, k rules.Key) error {
	if err := cmp.Or(checkOwner(k.Owner), checkNamespace(k.Namespace), r.refuseFile(k)); err != nil {
		return err
	}
	if err := r.set(ctx, ledger.Set{Owner: k.Owner, Namespace: k.Namespace, Name: k.Name}); err != nil {
		return err
	}
	return r.await(ctx, func(v *ledger.View) bool {
		return !slices.ContainsFunc(managed(v.Owned(k.Owner), k.Namespace), func(g *ledger.Group) bool { return k.Name == "" || g.Key == k })
	})
}

func (r *Ruler) refuseFile(key rules.Key) error {
	view, _ := r.opts.Ledger.View()
	if g := view.Group(key); g != nil && g.Origin == ledger.FromFile {
		return ErrFromFile
	}
	return nil
}

func (r *Ruler) set(ctx context.Context, c ledger.Set) error {
	_, err := r.change(ctx, &ledger.Command{Set: &c})
	var refused *ledger.RefusedError
	switch {
	case errors.As(err, &refused) && refused.Text == ErrNotFound.Error():
		return ErrNotFound
	case errors.As(err, &refused):
		return &InvalidError{refused}
	}
	return err
}

// known is how long this node may take to apply a committed change.
const known = 5 * time.Second

// await waits until this node has applied a change. A timeout is no error: the change is committed, and a later change may
// have replaced it.
func (r *Ruler) await(ctx context.Context, there func(*ledger.View) bool) error {
	ctx, cancel := context.WithTimeout(ctx, known)
	defer cancel()
	for {
		view, changed := r.opts.Ledger.View()
		if there(view) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
