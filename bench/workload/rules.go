package workload

import (
	"cmp"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// ruleDocument is a rule file, a PrometheusRule manifest, or a list of manifests as kubectl prints it.
type ruleDocument struct {
	Groups []struct {
		Rules []struct{ Record, Alert, Expr string }
	}
	Spec  *ruleDocument
	Items []ruleDocument
}

func parseRules(text []byte) ([]Query, error) {
	file, err := yamlfile.Parse(text)
	if err != nil {
		return nil, err
	}

	var all []Query
	for _, node := range file.Documents {
		var doc ruleDocument
		if err := node.Decode(&doc); err != nil {
			return nil, yamlfile.Lines(err)
		}
		all = doc.appendQueries(all)
	}
	return all, nil
}

func (d ruleDocument) appendQueries(all []Query) []Query {
	for _, group := range d.Groups {
		for _, rule := range group.Rules {
			all = append(all, Query{Kind: Rule, Name: cmp.Or(rule.Record, rule.Alert), Expr: rule.Expr})
		}
	}
	if d.Spec != nil {
		all = d.Spec.appendQueries(all)
	}
	for _, item := range d.Items {
		all = item.appendQueries(all)
	}
	return all
}
