package node

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

// ruleLimits implements ruler.Limits.
type ruleLimits struct{ engine *querier.Engine }

func (l ruleLimits) UploadAccount(ctx context.Context) (rules.Account, func()) {
	ctx, account := l.engine.Account(ctx)
	return ruleAccount{ctx, l.engine, account}, account.Close
}

func (l ruleLimits) AlertAccount(ctx context.Context, backtest bool) alert.Account {
	_, account := l.engine.Account(querier.AskedBy(ctx, querier.Asker{Rule: !backtest}))
	return ruleMemory{account}
}

func (ruleLimits) MarkCheap(ctx context.Context) context.Context { return leaf.ForCheapRule(ctx) }

// ruleAccount applies the limits of a query to an upload of rules.
type ruleAccount struct {
	ctx     context.Context // has the account
	engine  *querier.Engine
	account *querier.Account
}

// Take implements rules.Account.
func (a ruleAccount) Take(n int64) error {
	return requestLimitError(a.account.Take(n, "the rule group"), "the rule group")
}

// CheckExpr implements rules.Account.
func (a ruleAccount) CheckExpr(expr string) error {
	_, err := a.engine.ParseExpr(a.ctx, expr)
	return requestLimitError(err, "the rule group")
}

// ruleMemory counts the labels and annotations of an evaluation or a backtest as the memory of one query.
type ruleMemory struct{ *querier.Account }

// Take implements alert.Account.
func (m ruleMemory) Take(n int64) error { return limitError(m.Account.Take(n, "the results of rules")) }

// limitError returns err if a limit is its cause, marked as temporary if other requests use the memory.
func limitError(err error) error {
	if _, limited := errors.AsType[*querier.LimitError](err); !limited {
		return nil
	}
	if querier.Passes(err) {
		return &ruler.TemporaryError{Err: err}
	}
	return err
}

// requestLimitError is limitError for a request that is not a query, although it has the memory limit of one. subject names it.
func requestLimitError(err error, subject string) error {
	if limit, ok := errors.AsType[*querier.LimitError](err); ok && limit.Key == "query.max_query_bytes" {
		limit.Text = subject + " needs more memory than one request may use"
	}
	return limitError(err)
}
