package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

// clusterClient requests the status of a cluster from a node.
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
	risk, text := drainRisk(c.statusBefore(), c.node), "Moving all shards of %s to other nodes\n"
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
		if s.Standby != nil {
			printStandby(w, s, time.Now())
		} else {
			fmt.Fprintln(w, "This node is standalone.")
		}
		printFinalized(w, s)
		printProblems(w, c.problems(ctx, s), time.Now())
		return nil
	}
	if err := printStatus(w, s, c.problems(ctx, s), time.Now()); err != nil {
		return err
	}
	printRegroupAdvice(w, s, c.flags())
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

// printStatus prints a line about the cluster, a table of nodes, and the problems.
func printStatus(w io.Writer, s *cluster.Status, wrong []problems.Problem, now time.Time) error {
	fmt.Fprintf(w, "cluster %s, region %s, epoch %d: %d shards, replication factor %d\n\n",
		cli.Escape(s.Cluster), cli.Escape(s.Region), s.Epoch, s.Shards, s.ReplicationFactor)
	if s.Standby != nil {
		printStandby(w, s, now)
		fmt.Fprintln(w)
	}
	tw := cli.AlignColumns(w)
	fmt.Fprintln(tw, "NODE\tZONE\tADDRESS\tHEALTH\tFOR\tSTATE\tRAFT\tSHARDS\tCOPYING\tVERSION\tID")
	whole := s.ClusterID != "" && s.Waits == "" && s.Leader != "" && s.Moving+s.Waiting+s.Thin+s.Unwritable+s.Unreadable == 0
	for _, n := range s.Nodes {
		raft := "follower"
		switch {
		case n.ID == s.Leader:
			raft = "leader"
		case n.Voter:
			raft = "voter"
		}
		name := n.Name
		if n.ID == s.Self {
			name += " *"
		}
		health := n.Health
		switch {
		case n.Incompatible && health == "alive":
			health = "incompatible"
		case n.State == "outside" && health != "alive" && health != "suspect": // It was removed, or never added.
			health = "gone"
			if !n.Voter {
				raft = "-"
			}
		}
		whole = whole && health != "incompatible" && len(n.Gaps) == 0 && !n.BringsSamples
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%s\n", cli.Escape(name), cli.Escape(n.Zone), n.Address,
			health, since(n.Since, now), n.State, raft, n.Replicas, n.Filling, cli.Escape(n.Software), n.ID)
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	printFinalized(w, s)
	if err := printMoves(w, s); err != nil {
		return err
	}
	printGaps(w, s)
	for i := range wrong { // The node checks for problems every few seconds, so they may be older than the status.
		whole = whole && !slices.Contains([]string{"writes-fail", "queries-fail", "shards-missing", "shards-thin"}, wrong[i].ID)
	}
	switch {
	case whole:
		fmt.Fprintln(w, "\nAll shards are complete.")
	case s.Moving+s.Waiting > 0:
		fmt.Fprintf(w, "\n%d shard moves are in progress, %d are waiting\n", s.Moving, s.Waiting)
	}
	printNeededNodes(w, s)
	printProblems(w, wrong, now)
	return nil
}

// printFinalized says that the last upgrade is finalized. If it is not, a problem has the details.
func printFinalized(w io.Writer, s *cluster.Status) {
	if u := s.Upgrade; u != nil && u.Finalized {
		fmt.Fprintf(w, "\n%s\n", cli.Escape(u.String()))
	}
}

// printProblems prints each problem with its solution.
func printProblems(w io.Writer, list []problems.Problem, now time.Time) {
	for _, p := range list {
		head := strings.ToUpper(string(p.Severity))
		if !p.Since.IsZero() {
			head += ", for " + since(p.Since, now)
		}
		fmt.Fprintf(w, "\n%s: %s\n    %s\n", head, cli.Escape(p.Text), cli.Escape(p.Mend))
		if p.Command != "" {
			fmt.Fprintf(w, "    $ %s\n", cli.Escape(p.Command))
		}
	}
}

// since returns how long ago a time was, or that it is unknown.
func since(t, now time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return now.Sub(t).Round(time.Second).String()
}

// printMoves prints a progress bar for each node that receives shards, and how much draining nodes still have.
func printMoves(w io.Writer, s *cluster.Status) error {
	tw := cli.AlignColumns(w)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if i == 0 && s.Moving+s.Waiting > 0 {
			fmt.Fprintln(w)
		}
		name := cli.Escape(n.Name)
		if n.Filling+n.Waiting > 0 {
			share := filled(n)
			fmt.Fprintf(tw, "%s\t%s\t%3.0f%%\thas %d of %d shards; %d waiting, %d being copied%s\n",
				name, bar(share), math.Floor(100*share), n.Replicas-n.Filling, n.Replicas+n.Waiting, n.Waiting, n.Filling, copyProgress(n.Copy))
		}
		if n.Leaving > 0 {
			fmt.Fprintf(tw, "%s\t\t\t%d shards to move away\n", name, n.Leaving)
		}
	}
	return tw.Flush()
}

// copyProgress describes the shards that a node is copying. It is empty until the node has reported some data.
func copyProgress(c *cluster.Filling) string {
	if c == nil || c.Bytes == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d of %d days; %s received)", c.DaysDone, c.DaysDone+c.DaysLeft, units.Base2Bytes(c.Bytes).Round(1))
}

// maxGapsShown is the most gaps of a node that are printed.
const maxGapsShown = 5

// printGaps prints for which times nodes lack samples, or may lack some.
func printGaps(w io.Writer, s *cluster.Status) {
	text := func(t *time.Time, never string) string {
		if t == nil {
			return never
		}
		return t.Format(time.RFC3339)
	}
	down := slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.Health != "alive" && n.State != "outside" })
	first := true
	for _, n := range s.Nodes {
		for i, g := range n.Gaps {
			if down && n.Health == "alive" && g.From != nil && g.To == nil {
				continue // Every live node has this gap, since it can't ask the one that is down for hints.
			}
			if first {
				fmt.Fprintln(w)
				first = false
			}
			if i == maxGapsShown {
				fmt.Fprintf(w, "%s may lack samples in %d more time ranges\n", cli.Escape(n.Name), len(n.Gaps)-i)
				break
			}
			fmt.Fprintf(w, "%s may lack samples from %s to %s\n", cli.Escape(n.Name), text(g.From, "the beginning"), text(g.To, "now"))
		}
	}
	if !first && down {
		fmt.Fprintln(w, "This is expected while a node is down, and does not mean that samples are lost. Queries for these times read other replicas.")
	}
}

// filled returns which part of its shards a node has. A shard that is being copied counts by the days that are copied.
func filled(n *cluster.NodeStatus) float64 {
	have := float64(n.Replicas - n.Filling)
	if c := n.Copy; c != nil && c.DaysDone+c.DaysLeft > 0 {
		have += float64(n.Filling) * float64(c.DaysDone) / float64(c.DaysDone+c.DaysLeft)
	}
	return have / float64(n.Replicas+n.Waiting)
}

func bar(share float64) string {
	const width = 30
	full := int(share * width)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", width-full) + "]"
}
