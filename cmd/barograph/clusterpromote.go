package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// progressInterval is the time between two lines about the same phase of a switch.
const progressInterval = 5 * time.Second

// promotion is barograph cluster promote.
type promotion struct {
	*clusterClient
	check, now bool

	// The last line of progress.
	phase, line string
	printed     time.Time
}

func newPromoteCommand(group *kingpin.CmdClause, c *clusterClient) command {
	p := &promotion{clusterClient: c}
	clause := group.Command("promote", "Make a standby or an active secondary the primary. If the primary is up, a standby catches up first, and the two swap their roles.")
	c.Register(clause)
	c.confirm.Register(clause)
	clause.Flag("check", "Change nothing, and say whether a failover would work. The exit code is 1 if there are findings.").BoolVar(&p.check)
	clause.Flag("force", "Replace a live primary although it has a longer retention or rejects this site's credentials, promote a standby that has replicated nothing, has missed deletions or has an invalid configuration, or keep the role of a primary whose successor is down.").BoolVar(&c.force)
	clause.Flag("now", "Do not catch up first. What is missing is fetched afterwards.").BoolVar(&p.now)
	clause.Flag("wait", "Show the progress until the node accepts writes. With --no-wait, the switch runs in the background.").Default("true").BoolVar(&c.wait)
	return command{clause: clause, run: p.run}
}

func (p *promotion) run(s cli.Streams) error {
	if !p.check && !p.force {
		if role := p.statusBefore().Standby; role != nil {
			if err := p.confirm.Ask(s, role.PromotionRisk); err != nil {
				return err
			}
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if p.check {
		return p.runCheck(ctx, s)
	}

	form := url.Values{"wait": {"false"}, "force": {strconv.FormatBool(p.force)}, "now": {strconv.FormatBool(p.now)}}
	if err := p.Do(ctx, http.MethodPost, "cluster/promote", form, nil); err != nil {
		return err
	}
	if !p.wait {
		_, err := fmt.Fprintln(s.Out, "The promotion has begun. See barograph cluster status.")
		return err
	}

	st, err := p.awaitRole(ctx, func(role *cluster.StandbyStatus) (bool, error) {
		if role.Phase == "" && role.Promoted.IsZero() && role.Abandoned != "" {
			return false, fmt.Errorf("this site stays a standby, because %s; see barograph cluster status before you run the command again", role.Abandoned)
		}
		p.printProgress(s, role)
		return role.Phase == "" && !role.Promoted.IsZero(), nil
	})
	if ctx.Err() != nil {
		return errors.New("interrupted; the switch goes on by itself: see barograph cluster status, or cancel it with barograph cluster demote")
	}
	if err != nil {
		return err
	}
	printStandby(s.Out, st, time.Now())
	return nil
}

func (p *promotion) printProgress(s cli.Streams, role *cluster.StandbyStatus) {
	line := phaseText(role)
	if line == "" || line == p.line || role.Phase == p.phase && time.Since(p.printed) < progressInterval {
		return
	}
	fmt.Fprintln(s.Err, line)
	p.phase, p.line, p.printed = role.Phase, line, time.Now()
}

// phaseText describes the step of a switch, or returns "".
func phaseText(role *cluster.StandbyStatus) string {
	switch standby.Phase(role.Phase) {
	case standby.CatchingUp:
		if len(role.Sites) == 0 {
			return "Catching up, but the primary does not respond. If it is lost, run the command again with --now."
		}
		text := "Catching up, while the primary still accepts writes."
		if role.BacklogSeconds > 0 {
			text += fmt.Sprintf(" Left to copy or compare: %s of history.", cli.BacklogText(float64(role.BacklogSeconds)))
		}
		if role.Unmerged {
			text += " The primary is still fetching this site's writes from the last switch."
		}
		if role.Error != "" {
			text += " The last attempt failed: " + cli.Escape(role.Error)
		}
		return text
	case standby.TakingOver:
		if role.Active != nil {
			return "Taking over: the other site is about to become the secondary."
		}
		return "Taking over: the primary stops accepting writes, and is read for the last time."
	case standby.HandingOver:
		return "Handing over: this site accepts no writes, and waits for the other one to take over."
	case sitestatus.Restarting:
		return "The nodes are restarting in their new role."
	}
	return ""
}

// awaitRole polls the status through the node's restart, until the node is ready and reached returns true.
func (c *clusterClient) awaitRole(ctx context.Context, reached func(*cluster.StandbyStatus) (bool, error)) (*cluster.Status, error) {
	for heard := time.Now(); ; {
		// This path answers only once the node has started, unlike that of the status.
		ready := c.Do(ctx, http.MethodGet, "status/buildinfo", nil, nil) == nil
		var st cluster.Status
		err := c.Do(ctx, http.MethodGet, "status/nodes", nil, &st)
		if err == nil {
			heard = time.Now()
		} else if cli.IsDenied(err) || time.Since(heard) > patientFor {
			return nil, fmt.Errorf("the request was accepted, but its outcome is unknown: %w", err)
		}

		if st.Standby != nil && ready {
			if done, err := reached(st.Standby); done || err != nil {
				return &st, err
			}
		}
		if !backoff.Sleep(ctx, c.every/2) {
			return nil, ctx.Err()
		}
	}
}

func (p *promotion) runCheck(ctx context.Context, s cli.Streams) error {
	var r site.Readiness
	p.NoTimeout = true
	if err := p.Do(ctx, http.MethodPost, "cluster/check-promotion", nil, &r); err != nil {
		return err
	}

	if !r.Active {
		fmt.Fprintf(s.Out, "Lag: %s. ", time.Duration(r.LagSeconds)*time.Second)
	}
	fmt.Fprintf(s.Out, "Backlog: %s of history.\n", cli.BacklogText(float64(r.BacklogSeconds)))
	for _, finding := range r.Findings {
		fmt.Fprintln(s.Out, "-", cli.Escape(finding))
	}
	if len(r.Findings) > 0 {
		return errors.New("a failover to this site may not work as expected; nothing was changed")
	}
	_, err := fmt.Fprintln(s.Out, "A failover to this site would work. Nothing was changed.")
	return err
}

func newDemoteCommand(group *kingpin.CmdClause, c *clusterClient) command {
	clause := group.Command("demote", "Make a primary a standby, for example after a drill. On a standby, cancel a promotion that is under way.")
	c.Register(clause)
	c.confirm.Register(clause)
	return command{clause: clause, run: c.demote}
}

func (c *clusterClient) demote(s cli.Streams) error {
	role := c.statusBefore().Standby
	if err := c.confirm.Ask(s, demotionRisk(role)); err != nil {
		return err
	}
	if role != nil && role.Active != nil {
		return c.act(s, "demote", "This site is a secondary, and goes on working. Unless the other site is the primary, run barograph cluster promote there.")
	}
	if role != nil && (role.Phase == string(standby.CatchingUp) || role.Phase == string(standby.TakingOver)) {
		return c.act(s, "demote", "The promotion is cancelled, and this site stays a standby. If the primary has stopped accepting writes, it resumes within two minutes.")
	}
	if role != nil && role.Promoted.IsZero() {
		return c.act(s, "demote", "This site is a standby, and no promotion is under way.")
	}
	text := "This site is a standby now. Its nodes restart, and then follow the primary."
	if role == nil {
		return c.act(s, "demote", text)
	}

	i := slices.IndexFunc(role.Sites, func(o sitestatus.OtherSite) bool { return o.Primary })
	switch {
	case i < 0 && role.Term > 0:
		text += "\nIt sees no primary at the moment. If there is none, run barograph cluster promote at the site that is to take over."
	case role.Drill:
		text += "\nEnable its notifications again, so that it can page."
	case role.Term != 0 && role.Sites[i].Term != 0 && !role.Sites[i].Reaches:
		text += "\nThe primary does not reach this site. Unless its barograph.follow names this site, it will not fetch what only this site has accepted."
	case role.Term == 0 || role.Sites[i].Term == 0:
		text += "\nThe primary will not fetch what only this site has accepted. To recover those samples, import a snapshot of this site there."
	}
	return c.act(s, "demote", text)
}
