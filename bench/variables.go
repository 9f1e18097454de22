package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// lookup is a request that a dashboard sends to fill a variable, or with the value of a variable.
type lookup struct {
	what string
	path string
	// form returns the parameters of the nth request. Variables that depend on others have different parameters each
	// time.
	form func(n int) url.Values
	// instant marks an instant query, whose time is in another parameter than a time range.
	instant bool
	// over is the time range before the last sample; 0: the request has none.
	over time.Duration
}

// paths of label values.
const (
	names     = "/api/v1/label/__name__/values"
	instances = "/api/v1/label/instance/values"
)

func always(form url.Values) func(int) url.Values { return func(int) url.Values { return form } }

func match(selector string) url.Values { return url.Values{"match[]": {selector}} }

// lookups returns requests over a day of some machines.
func lookups(machines int64) []lookup {
	of := func(n int) url.Values { // No two requests are equal, so that no answer is cached.
		return match(fmt.Sprintf("{instance=%q,job!=%q}", instanceOf(n%int(machines)), fmt.Sprint(n)))
	}
	const devices = "/api/v1/label/device/values"
	all := []lookup{
		{what: "label names", path: "/api/v1/labels", form: always(url.Values{})},
		{what: "metric names", path: names, form: always(url.Values{})},
		{what: "instances", path: instances, form: always(url.Values{})},
		{what: "instances of a metric", path: instances, form: always(match("node_load1"))},
		{what: "label names of a metric", path: "/api/v1/labels", form: always(match("node_cpu_seconds_total"))},
		{what: "metric names of an instance, another each time", path: names, form: of},
		{what: "devices of an instance, another each time", path: devices, form: of},
	}
	for i := range all {
		all[i].over = 24 * time.Hour
	}
	return all
}

// panels returns queries with a variable in six selectors or in one. The variable has up to 100,000 selected values.
func panels() []lookup {
	var all []lookup
	for _, n := range []int{1000, 10_000, 100_000} {
		metrics := memory()
		if n > 10_000 {
			metrics = metrics[:1] // More selectors do not fit into a form.
		}
		hosts := make([]string, n)
		for i := range hosts {
			hosts[i] = regexp.QuoteMeta(instanceOf(i))
		}
		list := "(" + strings.Join(hosts, "|") + ")"
		var sums []string
		for _, f := range metrics {
			sums = append(sums, fmt.Sprintf("sum(%s{instance=~%q})", f.name, list))
		}
		all = append(all, lookup{
			what: fmt.Sprintf("%d instances, selectors: %d", n, len(metrics)), path: instantPath, instant: true,
			form: always(url.Values{"query": {strings.Join(sums, " + ")}}),
		})
	}
	return all
}

// timed has the cost of a lookup on a target, and the answer to its first request.
type timed struct {
	cpu    time.Duration
	answer string
}

// contestant is a server, or a cluster whose first node gets the requests.
type contestant struct {
	name  string
	start func(ctx context.Context, dir string) ([]*server, error)
	flush func(context.Context, *server) error
}

// contestants returns the targets, and clusters of the first target.
func (c *config) contestants(ctx context.Context, clusters []layout) []contestant {
	var all []contestant
	for _, t := range c.targets {
		all = append(all, contestant{t.name + " " + version(ctx, t), func(ctx context.Context, dir string) ([]*server, error) {
			s, err := start(ctx, t, dir)
			return []*server{s}, err
		}, t.flush})
	}
	for _, l := range clusters {
		all = append(all, contestant{l.String(), func(ctx context.Context, dir string) ([]*server, error) {
			m, err := startCluster(ctx, c.targets[0], l, dir)
			if err != nil {
				return nil, err
			}
			return m.nodes, nil
		}, c.targets[0].flush})
	}
	return all
}

// runVariables measures lookups over a day of few machines, and panels over some minutes of many machines.
func (c *config) runVariables(ctx context.Context, out io.Writer, clusters []layout, runs int) error {
	day := scenario{name: "variables", span: 24 * time.Hour, rested: true, plan: plan{series: 10_000, perSeries: 40, churn: 40}}
	many := scenario{name: "hosts", span: 5 * time.Minute, plan: plan{series: 60_000, perSeries: 4, memory: true}}
	for n := range runs {
		if runs > 1 {
			fmt.Fprintf(out, "### Run %d\n\n", n+1)
		}
		if err := c.compareLookups(ctx, out, clusters, &day, func(rec *recording) []lookup { return lookups(rec.machines) }); err != nil {
			return err
		}
		if err := c.compareLookups(ctx, out, clusters, &many, func(*recording) []lookup { return panels() }); err != nil {
			return err
		}
	}
	return nil
}

func (c *config) compareLookups(ctx context.Context, out io.Writer, clusters []layout, s *scenario, of func(*recording) []lookup) error {
	rec, err := c.encode(s)
	if err != nil {
		return err
	}
	defer rec.file.Close()
	asked, contestants := of(rec), c.contestants(ctx, clusters)
	all := make([][]timed, len(contestants))
	var head strings.Builder
	head.WriteString("| " + s.name + ", server CPU, ms |")
	for i, t := range contestants {
		progress("%s: load %s", s.name, t.name)
		if all[i], err = c.timeLookups(ctx, t, rec, asked); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		head.WriteString(" " + t.name + " |")
	}
	fmt.Fprintln(out, head.String()+" same answers |\n| ---"+strings.Repeat(" | ---:", len(all))+" | --- |")
	for i, l := range asked {
		text, same := "| "+l.what+" |", "yes"
		for j := range all {
			got := all[j][i]
			text += " " + figure(got.cpu.Seconds()*1000) + " |"
			if got.answer != all[0][i].answer {
				same = "no"
				progress("%s: %s and %s differ: %.300s", l.what, contestants[0].name, contestants[j].name,
					strings.Join(onlyInOne(all[0][i].answer, got.answer), " "))
			}
		}
		fmt.Fprintln(out, text, same, "|")
	}
	fmt.Fprintln(out)
	return nil
}

func (c *config) timeLookups(ctx context.Context, t contestant, rec *recording, asked []lookup) ([]timed, error) {
	dir, err := c.fresh("asked")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	nodes, err := t.start(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		for _, s := range nodes {
			s.stop()
		}
	}()
	if _, err := load(ctx, nodes, rec, rec.plan.conns); err != nil {
		return nil, err
	}
	for _, s := range nodes {
		if err := errors.Join(t.flush(ctx, s), s.idle(ctx), s.quiet(ctx)); err != nil {
			return nil, err
		}
	}
	var all []timed
	for _, l := range asked {
		one, err := timeLookup(ctx, nodes, rec, l)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.what, err)
		}
		all = append(all, one)
	}
	return all, nil
}

// quiet waits until the server has processed its load. It returns when the server has used less than a fiftieth of a
// CPU for some seconds.
func (s *server) quiet(ctx context.Context) error {
	const watched = 3 * time.Second
	last, err := s.usage()
	for range 60 {
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(watched):
		}
		before := last
		if last, err = s.usage(); err == nil && last.cpu-before.cpu < watched/50 {
			return nil
		}
	}
	return errors.New("it does not come to rest")
}

// timeLookup repeats a request until the kernel's ticks of 10 ms are precise enough.
func timeLookup(ctx context.Context, nodes []*server, rec *recording, l lookup) (r timed, err error) {
	const enough, longest = 300 * time.Millisecond, 5 * time.Second
	ask := func(n int) ([]byte, error) {
		form := url.Values{}
		maps.Copy(form, l.form(n))
		if l.instant {
			form.Set("time", seconds(rec.maxt))
		}
		if l.over > 0 {
			form.Set("start", seconds(rec.maxt-l.over.Milliseconds()))
			form.Set("end", seconds(rec.maxt))
		}
		method, target := http.MethodPost, "http://"+nodes[0].addr+l.path
		if strings.HasSuffix(l.path, "/values") {
			method, target, form = http.MethodGet, target+"?"+form.Encode(), nil
		}
		code, body, err := do(ctx, method, target, form)
		if err == nil && code != http.StatusOK {
			err = fmt.Errorf("status %d: %.300s", code, body)
		}
		return body, err
	}
	first, err := ask(0)
	if err != nil {
		return r, err
	}
	r.answer = canonical(first)
	before, err := cpuOf(nodes)
	if err != nil {
		return r, err
	}
	for n, begin := 1, time.Now(); ; n++ {
		if _, err := ask(n); err != nil {
			return r, err
		}
		after, err := cpuOf(nodes)
		if err != nil {
			return r, err
		}
		if spent := after - before; n > 1 && (spent >= enough || time.Since(begin) > longest) {
			r.cpu = max(spent, 10*time.Millisecond) / time.Duration(n)
			return r, nil
		}
	}
}

// canonical returns the data of an answer. It sorts a list, so that answers with another order are equal.
func canonical(body []byte) string {
	var r struct{ Data json.RawMessage }
	var list []string
	if json.Unmarshal(body, &r) == nil && json.Unmarshal(r.Data, &list) == nil {
		slices.Sort(list)
		return strings.Join(list, "\n")
	}
	return string(r.Data)
}

// onlyInOne returns the lines that are in only one of the answers.
func onlyInOne(a, b string) []string {
	var out []string
	for _, pair := range [][2]string{{a, b}, {b, a}} {
		other := strings.Split(pair[1], "\n")
		for line := range strings.SplitSeq(pair[0], "\n") {
			if !slices.Contains(other, line) {
				out = append(out, line)
			}
		}
	}
	return out
}
