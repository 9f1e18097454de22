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
	// Query is compared with the whole expression, or as much of it as the lists of queries show. See normalizeQuery.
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

// Warning returns why a valid block probably matches no query, or "".
func (b Block) Warning() string {
	if strings.ContainsAny(strings.TrimSpace(b.Dashboard), "/ ") {
		return "dashboard is not a UID, which is the part after /d/ in a dashboard's URL"
	}
	text := normalizeQuery(b.Query)
	isCut := len(text) > shownText/2 && strings.HasSuffix(text, cutMark)
	if text == "" || isCut {
		return ""
	}
	if _, err := NewParser([]string{featureFunctions, featureFill, featureUTF8Names}).ParseExpr(text); err != nil {
		return fmt.Sprintf("query is not valid PromQL (%v); copy it from the running queries, where Grafana's variables are replaced", err)
	}
	return ""
}

// normalizeQuery removes the differences that arise when an expression is copied into a YAML file.
func normalizeQuery(text string) string {
	return strings.ReplaceAll(strings.TrimSpace(text), "\r\n", "\n")
}

func (b Block) matches(u *scope.User, dashboard string, texts []string) bool {
	if b.Dashboard != "" && b.Dashboard != dashboard || b.Query != "" && !slices.Contains(texts, b.Query) {
		return false
	}
	return b.User == "" || u != nil && (u.Name == b.User || slices.Contains(u.Owners(), b.User))
}

// SetBlocks replaces the list of blocks, which must be valid, and cancels the queries in progress that they match.
func (e *Engine) SetBlocks(blocks []Block) {
	trimmed := make([]Block, len(blocks))
	for i, b := range blocks {
		trim := strings.TrimSpace
		trimmed[i] = Block{User: trim(b.User), Dashboard: trim(b.Dashboard), Query: normalizeQuery(b.Query), Reason: trim(b.Reason)}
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
	if blocks == nil || len(*blocks) == 0 || a.Rule {
		return nil
	}
	texts := []string{normalizeQuery(text), normalizeQuery(shownQuery(text))}
	for _, b := range *blocks {
		if b.matches(u, a.Dashboard, texts) {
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
