package node

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
)

// ruleAccount applies the limits of a query to an upload of rules.
type ruleAccount struct {
	ctx     context.Context // has the account
	engine  *querier.Engine
	account *querier.Account
}

func ruleAccounts(engine *querier.Engine) func(context.Context) (rules.Account, func()) {
	return func(ctx context.Context) (rules.Account, func()) {
		ctx, account := engine.Account(ctx)
		return ruleAccount{ctx, engine, account}, account.Close
	}
}

// Take implements rules.Account.
func (a ruleAccount) Take(n int64) error { return limitError(a.account.Take(n, "the rule group")) }

// CheckExpr implements rules.Account.
func (a ruleAccount) CheckExpr(expr string) error {
	_, err := a.engine.ParseExpr(a.ctx, expr)
	return limitError(err)
}

// limitError returns err if a limit is its cause, marked as temporary if other requests use the memory.
func limitError(err error) error {
	if _, limited := errors.AsType[*querier.LimitError](err); !limited {
		return nil
	}
	if querier.Passes(err) {
		return &ruler.Passing{Err: err}
	}
	return err
}
