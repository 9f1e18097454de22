package catalog

import "fmt"

// These limit the texts of a Rejection, in characters.
const (
	MaxName   = 300
	maxReason = 500
)

// Outcome is the result for one entry of a catalog. The zero value means that it was added.
type Outcome struct {
	Skipped bool
	// Rejected is the reason why the target does not accept the entry.
	Rejected error
}

// AlertingOutcome counts the records of Catalog.Alerting that were not added, and has the reason for the first rejection.
type AlertingOutcome struct {
	Skipped, Rejected int
	Reason            string
}

// RejectAlerting counts records of Catalog.Alerting that were rejected for one reason.
func (a *Added) RejectAlerting(records int, why error) {
	a.Count(&a.Alerting, "state", func() string { return "of the built-in Alertmanager" }, Outcome{Rejected: why})
	a.Alerting.Rejected += records - 1
}

// Count adds the outcome of an entry to some of the counts of a. name is called only for a rejection.
func (a *Added) Count(c *Counts, kind string, name func() string, o Outcome) {
	switch {
	case o.Rejected != nil:
		c.Rejected++
		if len(a.Rejections) < maxRejections {
			a.Rejections = append(a.Rejections, Rejection{
				Kind: kind, Name: fmt.Sprintf("%.*s", MaxName, name()), Reason: fmt.Sprintf("%.*s", maxReason, o.Rejected),
			})
		}
	case o.Skipped:
		c.Skipped++
	default:
		c.Added++
	}
}
