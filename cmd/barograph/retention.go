package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/storage/expiry"
)

func retentionCommands(app *kingpin.Application) []command {
	parent := app.Command("retention", "Show or confirm the rules of retention by selector.")
	status, confirm := parent.Command("status", "Show the retention rules in force, and those that are pending."),
		parent.Command("confirm", "Apply the pending retention rules now. This deletes samples.")
	c := &cli.API{Target: new(cli.Target)}
	c.Register(status)
	c.Register(confirm)
	id := confirm.Arg("id", "ID of the pending rules, as barograph retention status shows it.").Required().String()
	show := func(s cli.Streams, method, path string, form url.Values) error {
		var now retentionrules.Status
		if err := c.Do(context.Background(), method, path, form, &now); err != nil {
			return err
		}
		printRetentionStatus(s.Out, now)
		return nil
	}
	return []command{
		{clause: status, run: func(s cli.Streams) error { return show(s, http.MethodGet, retentionrules.StatusPath, nil) }},
		{clause: confirm, run: func(s cli.Streams) error {
			return show(s, http.MethodPost, retentionrules.ConfirmPath, url.Values{"id": {*id}})
		}},
	}
}

func printRetentionStatus(w io.Writer, s retentionrules.Status) {
	fmt.Fprintln(w, "In force:")
	cli.PrintRetentionRules(w, s.Rules, s.General)
	if p := s.Pending; p != nil {
		fmt.Fprintf(w, "Pending for another %s, with the ID %s:\n", p.Remaining, cli.Escape(p.ID))
		cli.PrintRetentionRules(w, p.Rules, s.General)
		if len(p.WaitsFor) > 0 {
			fmt.Fprintf(w, "The wait begins when these nodes are back, and have the rules too: %s\n", cli.Escape(strings.Join(p.WaitsFor, ", ")))
		}
	}
	if len(s.Differing) > 0 {
		fmt.Fprintf(w, "warning: these nodes have other rules, so nothing changes: %s\n", cli.Escape(strings.Join(s.Differing, ", ")))
	}
}

// previewRetention asks a node what retention rules would do to its cluster.
func previewRetention(t *cli.Target, rules expiry.Rules) (*retentionrules.Preview, error) {
	form := url.Values{}
	for _, r := range rules {
		form.Add("match[]", r.Selector())
		form.Add("keep[]", model.Duration(r.Keep()).String())
	}
	var p retentionrules.Preview
	if err := (&cli.API{Target: t, NoTimeout: true}).Do(context.Background(), http.MethodPost, retentionrules.PreviewPath, form, &p); err != nil {
		return nil, fmt.Errorf("preview the retention rules on %s: %w", t.Address(), err)
	}
	return &p, nil
}

func printPreview(w io.Writer, path string, p *retentionrules.Preview) {
	switch {
	case p.InForce && len(p.Rules) == 0:
		return
	case p.InForce:
		fmt.Fprintf(w, "%s: the retention rules are those in force:\n", path)
	case p.Shortens:
		fmt.Fprintf(w, "%s: warning: the retention rules delete samples sooner, %s after all nodes have them:\n", path, model.Duration(retentionrules.Delay))
	default:
		fmt.Fprintf(w, "%s: the retention rules delete nothing sooner, and take effect when all nodes have them:\n", path)
	}
	cli.PrintRetentionRules(w, p.Rules, p.General)

	for i, r := range p.Rules {
		if r.MatchesNothing() {
			fmt.Fprintf(w, "%s: warning: retention rule %d matches no series; check its selector, and note that stored series have no "+
				"external labels, and that the first rule that matches wins\n", path, i+1)
		}
	}
}

// retentionInForce asks a node for its general retention.
func retentionInForce(t *cli.Target) (config.RetentionConfirmation, error) {
	var inForce config.RetentionConfirmation
	var info struct{ StorageRetention string }
	if err := (&cli.API{Target: t}).Do(context.Background(), http.MethodGet, "status/runtimeinfo", nil, &info); err != nil {
		return inForce, fmt.Errorf("read the retention of %s: %w", t.Address(), err)
	}
	if err := inForce.Set(strings.ReplaceAll(info.StorageRetention, " or ", ",")); err != nil {
		return inForce, fmt.Errorf("read the retention of %s: %w", t.Address(), err)
	}
	return inForce, nil
}

// shorterRetention returns a warning if the settings keep less than a node does now, and "" otherwise.
func shorterRetention(inForce config.RetentionConfirmation, s *config.RetentionSettings) string {
	var changes []string
	if retention.Shortens(inForce.Times, s) {
		times := config.RetentionTimes{Raw: s.Time.Winner.Value, Tiers: s.Tiers.Winner.Value}
		changes = append(changes, fmt.Sprintf("the retention of %s is shorter than the %s in force, so older samples are deleted or downsampled %s after a restart",
			times, inForce.Times, model.Duration(retention.Delay)))
	}

	// A percentage can't be compared with bytes here, so a change from one to the other counts as smaller.
	size, old := s.Size.Winner.Value, inForce.Size
	larger := old != config.RetentionSize{} && size.Bytes >= old.Bytes && size.Percentage >= old.Percentage
	if size != (config.RetentionSize{}) && !larger && !s.SizeLacksUnit {
		changes = append(changes, fmt.Sprintf("the new retention size of %s deletes any data beyond it right after a restart, "+
			"unless it is so small that you have to confirm it", size))
	}
	return strings.Join(changes, "; ")
}
