package querier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/scope"
)

// Block rejects the queries that match all of its non-empty fields, apart from those of rules.
type Block struct {
	// User is the name of a user, or that with a slash and one of its tenants.
	User string `yaml:"user,omitempty"`
	// Dashboard is compared with Asker.Dashboard.
	Dashboard string `yaml:"dashboard,omitempty"`
	// Query is compared with the whole expression, apart from white space around it.
	Query string `yaml:"query,omitempty"`
	// Reason is part of the error.
	Reason string `yaml:"reason"`
}

// Validate returns an error if the block is incomplete.
func (b Block) Validate() error {
	switch {
	case strings.TrimSpace(b.Dashboard+b.Query) == "":
		return errors.New("dashboard or query is required")
	case strings.TrimSpace(b.Reason) == "":
		return errors.New("reason is required; it is shown to those whose queries are blocked")
	}
	return nil
}

func (b Block) matches(u *scope.User, dashboard, text string) bool {
	if b.Dashboard != "" && b.Dashboard != dashboard || b.Query != "" && b.Query != text {
		return false
	}
	return b.User == "" || u != nil && (u.Name == b.User || slices.Contains(u.Owners(), b.User))
}

// SetBlocks replaces the list of blocks, which must be valid, and cancels the queries in progress that they match.
func (e *Engine) SetBlocks(blocks []Block) {
	trimmed := make([]Block, len(blocks))
	for i, b := range blocks {
		trim := strings.TrimSpace
		trimmed[i] = Block{User: trim(b.User), Dashboard: trim(b.Dashboard), Query: trim(b.Query), Reason: trim(b.Reason)}
	}
	e.blocks.Store(&trimmed)

	for _, j := range e.running.jobs() {
		if j.execution == nil || j.sending.Load() {
			continue
		}
		if err := e.checkBlocks(j.user, &j.asker, j.subject.Load().text); err != nil {
			j.stop(err)
		}
	}
}

// checkBlocks returns an error if a request is blocked. text is empty unless it is a query.
func (e *Engine) checkBlocks(u *scope.User, a *Asker, text string) error {
	blocks := e.blocks.Load()
	if blocks == nil || a.Rule {
		return nil
	}
	text = strings.TrimSpace(text)
	for _, b := range *blocks {
		if b.matches(u, a.Dashboard, text) {
			e.metrics.blocked.Inc()
			return &Error{Kind: Execution, Err: fmt.Errorf("an operator has blocked this query: %s (err-barograph-query-blocked)", b.Reason)}
		}
	}
	return nil
}

// checkLookup returns an error if a request that is not a query comes from a blocked dashboard.
func (e *Engine) checkLookup(ctx context.Context) error {
	return e.checkBlocks(scope.UserOf(ctx), new(askerOf(ctx)), "")
}
