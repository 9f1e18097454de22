package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/clusterstatus"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// clusterClient has the flags of the subcommands of cluster, and sends their requests to a node.
type clusterClient struct {
	cli.API
	node   string
	force  bool
	gone   bool
	reset  string
	watch  bool
	wait   bool
	format string
	every  time.Duration // between two requests for the status

	confirm cli.Confirmation
}

// patientFor is how long a node may stop responding while a command waits: it may be restarting.
const patientFor = 5 * time.Minute

var errUndrained = errors.New("the drain was undone, and the node is active again")

func clusterCommands(app *kingpin.Application) []command {
	group := app.Command("cluster", "Inspect and manage a cluster.")
	c := &clusterClient{Target: new(cli.Target), every: time.Second}

	status := group.Command("status", "Show the nodes, zones, shards and problems of the cluster, as one node sees them.")
	c.Register(status)
	status.Flag("watch", "Refresh every second until interrupted.").BoolVar(&c.watch)
	status.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")

	drain := group.Command("drain", "Move all shards off a node, so that it can be removed for good. A restart needs no drain.")
	c.Register(drain)
	c.confirm.Register(drain)
	drain.Flag("wait", "Wait until the node is empty, and show the progress. With --no-wait, the node drains in the background.").Default("true").BoolVar(&c.wait)
	drain.Arg("node", "Name or ID of the node.").Required().StringVar(&c.node)

	undrain := group.Command("undrain", "Undo a drain, while it runs or afterwards. The node gets its share of the shards again.")
	c.Register(undrain)
	undrain.Arg("node", "Name or ID of the node.").Required().StringVar(&c.node)

	remove := group.Command("remove", "Remove a dead node from the cluster. Other nodes take over its shards.")
	c.Register(remove)
	remove.Arg("node", "Name or ID of the node.").Required().StringVar(&c.node)
	remove.Flag("force", "Remove the node even if it holds the only replica of some shards. Their data is lost.").BoolVar(&c.force)

	recovery := group.Command("recover", "Recover from the permanent loss of a majority of the Raft voters or of the Raft log, or from a replicated state that has failed. "+
		"The node at --url starts a new Raft group when it is restarted.")
	c.Register(recovery)
	recovery.Flag("lost-for-good", "Confirm that the unreachable voters are stopped and will never return, and accept the losses that the command lists without this flag.").BoolVar(&c.gone)
	recovery.Flag("reset-state", "Empty the replicated state that the problem raft-state-failed names.").PlaceHolder("NAME").StringVar(&c.reset)

	acknowledge := group.Command("acknowledge-loss", "Stop warning of samples that a cluster or a standalone node may have lost.")
	c.Register(acknowledge)

	finalize := group.Command("finalize", "Finalize the upgrade of a cluster or a standalone node. Afterwards, it cannot be rolled back.")
	c.Register(finalize)

	return []command{
		{clause: status, run: c.showStatus},
		{clause: acknowledge, run: func(s cli.Streams) error {
			return c.act(s, "acknowledge-loss", "The losses so far are acknowledged, and queries no longer warn of them. A standby still reports those that its primary does.")
		}},
		{clause: finalize, run: c.finalize},
		newPromoteCommand(group, c),
		newDemoteCommand(group, c),
		{clause: drain, run: c.drain},
		{clause: undrain, run: c.undrain},
		{clause: remove, run: func(s cli.Streams) error { return c.change(s, "remove", "%s is removed\n") }},
		{clause: recovery, run: c.recover},
		newRegroupCommand(group, c),
	}
}

func (c *clusterClient) change(s cli.Streams, action, done string) error {
	form := url.Values{"node": {c.node}, "force": {fmt.Sprint(c.force)}}
	if err := c.Do(context.Background(), http.MethodPost, "cluster/"+action, form, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintf(s.Out, done, c.node)
	c.PrintWarnings(s)
	return err
}

// act has the cluster do something that concerns no single node.
func (c *clusterClient) act(s cli.Streams, action, done string) error {
	if err := c.Do(context.Background(), http.MethodPost, "cluster/"+action, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintln(s.Out, done)
	return err
}

func (c *clusterClient) finalize(s cli.Streams) error {
	// A node that has yet to be upgraded reports success, because the upgrade to its own release was finalized long ago.
	// If there is no status, the action itself says what is wrong.
	var status cluster.Status
	if err := c.Do(context.Background(), http.MethodGet, "cluster/status", nil, &status); err == nil {
		self := respondingNode(&status)
		for _, n := range status.Nodes {
			if n.State != "outside" && n.Protocol > self.Protocol {
				return fmt.Errorf("%s runs an earlier release than %s; upgrade all nodes before you finalize", self.Name, n.Name)
			}
		}
	}
	return c.act(s, "finalize", "The upgrade is finalized. Earlier releases cannot run on this data any more.")
}

// respondingNode returns the node that has created a status.
func respondingNode(status *cluster.Status) cluster.NodeStatus {
	for _, n := range status.Nodes {
		if n.ID == status.Self {
			return n
		}
	}
	return cluster.NodeStatus{}
}

func (c *clusterClient) recover(s cli.Streams) error {
	form := url.Values{"confirm": {fmt.Sprint(c.gone)}}
	if c.reset != "" {
		form.Set("reset_state", c.reset)
	}
	if err := c.Do(context.Background(), http.MethodPost, "cluster/recover", form, nil); err != nil {
		return err
	}
	c.PrintWarnings(s)
	_, err := fmt.Fprintln(s.Out, "Restart that node within an hour. It then starts a new Raft group. "+
		"Other nodes that have the old one shut down when it reaches them; start them again.\n"+
		"Then remove any lost nodes: barograph cluster remove NODE")
	return err
}

func (c *clusterClient) undrain(s cli.Streams) error {
	return c.change(s, "undrain", "%s is active, and gets its share of the shards. See barograph cluster status.\n")
}

func (c *clusterClient) drain(s cli.Streams) error {
	risk, text := clusterstatus.DrainRisk(c.statusBefore(), c.node), "Moving all shards of %s to other nodes\n"
	if err := c.confirm.Ask(s, risk); err != nil {
		return err
	}
	if risk != "" {
		text = "Draining %s\n"
	}
	if err := c.change(s, "drain", text); err != nil || !c.wait {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	p := cli.NewProgress(0, cli.InUnits("shards"))
	endBar := func() {}
	removeAt, began, wasDraining := c.Address(), time.Now(), false
	err := c.follow(ctx, func(st *cluster.Status, err error) (bool, error) {
		if err != nil || st.ClusterID == "" { // the node is starting
			return false, nil
		}
		if self := respondingNode(st); c.node == self.Name || c.node == self.ID {
			removeAt = "URL_OF_ANOTHER_NODE" // This one will have stopped.
		}
		isActive := slices.ContainsFunc(st.Nodes, func(n cluster.NodeStatus) bool { return (n.ID == c.node || n.Name == c.node) && n.State == "active" })
		if isActive && (wasDraining || time.Since(began) > time.Minute) {
			return false, errUndrained
		}
		wasDraining = !isActive

		left, err := c.left(st)
		if err == nil && p.Total == 0 && left > 0 {
			p.Total = left
			endBar = p.Show(s.Err)
		}
		p.Done.Store(p.Total - left)
		return left == 0, err
	})
	endBar()
	if errors.Is(err, errUndrained) {
		return err
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		return fmt.Errorf("%w; %s keeps moving its shards: see barograph cluster status", err, c.node)
	}
	_, err = fmt.Fprintf(s.Out, "%s has no shards any more. Stop it when its metric barograph_outbox_peers is 0, and then remove it: "+
		"barograph cluster remove %s%s\n", c.node, problems.Quote(c.node), c.flagsAt(removeAt))
	return err
}

// flags returns the flags with which another command connects to the same node.
func (c *clusterClient) flags() string { return c.flagsAt(c.Address()) }

// flagsAt is like flags, for the node at another URL.
func (c *clusterClient) flagsAt(address string) string {
	flags := " --url=" + problems.Quote(address)
	if c.TokenFile != "" {
		flags += " --token-file=" + problems.Quote(c.TokenFile)
	}
	if c.ConfigFile != "" {
		flags += " --http.config.file=" + problems.Quote(c.ConfigFile)
	}
	return flags
}

// left returns how many shards the draining node still has. It returns an error if no other node can take them.
func (c *clusterClient) left(s *cluster.Status) (shards int64, err error) {
	others := false
	for _, n := range s.Nodes {
		if n.ID == c.node || n.Name == c.node && n.State != "outside" {
			shards += int64(n.Replicas)
		} else {
			others = others || n.State == "active"
		}
	}
	if shards > 0 && !others {
		return shards, errors.New("no other node can take its shards: add a node")
	}
	return shards, nil
}

func (c *clusterClient) showStatus(s cli.Streams) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	return c.show(ctx, s)
}

func (c *clusterClient) show(ctx context.Context, s cli.Streams) error {
	return c.follow(ctx, func(st *cluster.Status, err error) (bool, error) {
		if c.watch {
			fmt.Fprint(cli.Unescaped(s.Out), "\x1b[H\x1b[2J")
		}
		if err != nil {
			fmt.Fprintf(s.Out, "%v\n\nRetrying until the node answers.\n", err)
			return false, nil
		}
		return !c.watch, c.print(ctx, s.Out, st)
	})
}

// status requests the status of the cluster, or that of a standalone node.
func (c *clusterClient) status(ctx context.Context, st *cluster.Status) error {
	err := c.Do(ctx, http.MethodGet, "cluster/status", nil, st)
	if alone := (*cli.StandaloneError)(nil); !errors.As(err, &alone) {
		return err
	}
	if c.Do(ctx, http.MethodGet, "status/nodes", nil, st) == nil {
		return nil
	}
	return err
}

// statusBefore returns the status before a change. It is empty if the request fails, which the change then reports.
func (c *clusterClient) statusBefore() *cluster.Status {
	var s cluster.Status
	_ = c.Do(context.Background(), http.MethodGet, "status/nodes", nil, &s)
	return &s
}

// follow requests the status repeatedly and passes it to look, until look returns true or the context ends. After its
// first response the node may be unreachable for a while, or without a limit for --watch.
func (c *clusterClient) follow(ctx context.Context, look func(*cluster.Status, error) (end bool, err error)) error {
	for heard := (time.Time{}); ; {
		var st cluster.Status
		err := c.status(ctx, &st)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			heard = time.Now()
		case heard.IsZero() || cli.IsDenied(err) || !c.watch && time.Since(heard) > patientFor:
			return err
		}
		if end, err := look(&st, err); end || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(c.every):
		}
	}
}

func (c *clusterClient) print(ctx context.Context, w io.Writer, s *cluster.Status) error {
	if c.format == "json" {
		return cli.PrintJSON(w, struct {
			*cluster.Status
			Problems []problems.Problem `json:"problems"`
		}{s, append([]problems.Problem{}, c.problems(ctx, s)...)})
	}
	if s.Cluster == "" {
		clusterstatus.PrintStandalone(w, s, c.problems(ctx, s), time.Now())
		return nil
	}
	if err := clusterstatus.Print(w, s, c.problems(ctx, s), time.Now()); err != nil {
		return err
	}
	clusterstatus.PrintRegroupAdvice(w, s, c.flags())
	return nil
}

// problems returns the problems that the node reports. If that request fails, they are derived from its status.
func (c *clusterClient) problems(ctx context.Context, s *cluster.Status) []problems.Problem {
	var told struct{ Problems []problems.Problem }
	if err := c.Do(ctx, http.MethodGet, "status/problems", nil, &told); err == nil {
		for i := range told.Problems { // the node may not know its address behind a proxy
			told.Problems[i].Command = withURLFlags(told.Problems[i].Command, c.flags())
		}
		return told.Problems
	}
	list := problems.List(problems.Known{Status: *s, Admin: true})
	for i := range list {
		list[i] = list[i].At(c.Address())
	}
	return list
}

// withURLFlags replaces the flag --url in the command of a problem. Names that users choose come before it, except in an import,
// whose paths follow it.
func withURLFlags(command, flags string) string {
	const flag = " --url="
	at := strings.LastIndex(command, flag)
	if strings.HasPrefix(command, "barograph import"+flag) {
		at = strings.Index(command, flag)
	}
	if at < 0 {
		return command
	}
	_, rest, _ := strings.Cut(command[at+len(flag):], " ")
	return strings.TrimSuffix(command[:at]+flags+" "+rest, " ")
}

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
	clusterstatus.PrintSite(s.Out, st, time.Now())
	return nil
}

func (p *promotion) printProgress(s cli.Streams, role *cluster.StandbyStatus) {
	line := clusterstatus.PhaseText(role)
	if line == "" || line == p.line || role.Phase == p.phase && time.Since(p.printed) < progressInterval {
		return
	}
	fmt.Fprintln(s.Err, line)
	p.phase, p.line, p.printed = role.Phase, line, time.Now()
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
	if err := c.confirm.Ask(s, clusterstatus.DemotionRisk(role)); err != nil {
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

// regroupCommand shows, starts and pauses regrouping.
type regroupCommand struct {
	*clusterClient
	start, pause bool
}

func newRegroupCommand(group *kingpin.CmdClause, c *clusterClient) command {
	r := &regroupCommand{clusterClient: c}
	clause := group.Command("regroup", "Move replicas into replica groups, so that each node shares shards with only a few others. "+
		"Without --start or --pause, only show how much data would be copied.")
	c.Register(clause)
	clause.Flag("start", "Start or resume regrouping, which continues in the background.").BoolVar(&r.start)
	clause.Flag("pause", "Pause regrouping and cancel the copies in progress.").BoolVar(&r.pause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	return command{clause: clause, run: r.run}
}

func (r *regroupCommand) run(s cli.Streams) error {
	if r.start && r.pause {
		return errors.New("use either --start or --pause")
	}
	ctx := context.Background()
	var plan cluster.RegroupPlan
	if err := r.Do(ctx, http.MethodGet, "cluster/regroup", nil, &plan); err != nil {
		if errors.As(err, new(*cli.StandaloneError)) && r.Do(ctx, http.MethodGet, "cluster/status", nil, nil) == nil {
			return errors.New("regrouping requires that all nodes are upgraded, and this node is not")
		}
		return err
	}
	if r.format == "table" {
		if err := clusterstatus.PrintRegroupPlan(s.Out, &plan); err != nil {
			return err
		}
	}
	var err error
	switch {
	case r.start:
		plan.Layout, err = "grouped", r.Do(ctx, http.MethodPost, "cluster/regroup", nil, nil)
	case r.pause:
		plan.Layout, err = "paused", r.Do(ctx, http.MethodPost, "cluster/regroup/pause", nil, nil)
	}
	if err != nil {
		return err
	}
	if r.format == "json" {
		return cli.PrintJSON(s.Out, plan)
	}
	switch {
	case plan.Replicas == 0:
	case plan.Layout == "grouped":
		_, err = fmt.Fprintf(s.Out, "\nRegrouping continues in the background. To follow it: barograph cluster status --watch%s\n", r.flags())
	case plan.Layout == "paused":
		_, err = fmt.Fprintf(s.Out, "\nRegrouping is paused. To resume it: barograph cluster regroup --start%s\n", r.flags())
	default:
		_, err = fmt.Fprintf(s.Out, "\nNothing was changed. To start: barograph cluster regroup --start%s\n", r.flags())
	}
	return err
}
