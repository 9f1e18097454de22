package api

import (
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier"
)

func (a *API) formatQuery(r request) (response, error) {
	expr, err := a.parse(r)
	if err != nil {
		return response{}, err
	}
	text, err := querier.Format(querier.AccountOf(r.Context()), expr)
	if err != nil {
		return response{}, queryError(err)
	}
	return response{data: text}, nil
}

func (a *API) parseQuery(r request) (response, error) {
	expr, err := a.parse(r)
	if err != nil {
		return response{}, err
	}
	return response{data: tree(expr)}, nil
}

func (a *API) parse(r request) (parser.Expr, error) {
	expr, err := a.opts.Engine.ParseExpr(r.Context(), r.value("query"))
	if err != nil {
		return nil, badParam("query", err)
	}
	return expr, nil
}
