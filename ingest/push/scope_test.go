package push_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
)

func team(name string) *scope.User {
	return &scope.User{Name: name, Scope: scope.New(labels.FromStrings("team", name), nil)}
}

func matching(typ labels.MatchType, name, value string) *scope.User {
	return &scope.User{Name: "matching", Scope: scope.New(labels.EmptyLabels(), []*labels.Matcher{labels.MustNewMatcher(typ, name, value)})}
}

// as sends a request of a user, and requires a status. It returns the response.
func (w *world) as(u *scope.User, status int, method, path, text string) string {
	w.t.Helper()
	answer := httptest.NewRecorder()
	w.ServeHTTP(answer, httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), u), method, path, strings.NewReader(text)))
	require.Equal(w.t, status, answer.Code, answer.Body.String())
	return answer.Body.String()
}

// shownTo returns both listings of the push port.
func (w *world) shownTo(u *scope.User) (text string) {
	for _, api := range []Listing{TextListing, JSONListing} {
		part, err := w.Part(scope.WithUser(w.t.Context(), u), api)
		require.NoError(w.t, err)
		text += string(part)
	}
	return text
}

// values returns the repeats of the next minute without the groups' own series.
func (w *world) values() map[string]float64 {
	all := w.repeats()
	for key := range all {
		if strings.Contains(key, `"push_`) {
			delete(all, key)
		}
	}
	return all
}

func TestUsersHaveTheirOwnGroups(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		const path = "/metrics/job/j"
		a, b := team("a"), team("b")
		for range 3 { // The group is packed.
			w.as(a, 200, "PUT", path, "# HELP m secret\n# TYPE m gauge\nm 1\n")
			w.as(b, 200, "PUT", path, "# TYPE m counter\nm{team=\"b\"} 2\n")
		}
		require.Empty(t, w.kinds, "no metadata is stored")
		require.Contains(t, w.as(b, 400, "PUT", path+"/team/a", "m 3\n"), "out-of-scope")
		require.Contains(t, w.as(b, 400, "DELETE", path+"/team/a", ""), "out-of-scope")
		for range 2 {
			require.Contains(t, w.as(b, 400, "PUT", path, "m{team=\"a\"} 3\n"), "out-of-scope")
		}
		require.Contains(t, w.shownTo(a), "secret")
		for range 2 {
			require.Equal(t, map[string]float64{`{__name__="m", job="j", team="a"}`: 1, `{__name__="m", job="j", team="b"}`: 2}, w.values())
			require.Contains(t, w.shownTo(b), `push_time_seconds{instance="",job="j",team="b"}`)
			require.NotContains(t, w.shownTo(b), `"a"`)
			require.NotContains(t, w.shownTo(b), "secret")
			w.restart()
		}
		w.as(b, 202, "DELETE", path, "")
		require.Equal(t, map[string]float64{`{__name__="m", job="j", team="a"}`: 1}, w.values())
		w.as(nil, 202, "DELETE", path+"/team/a", "")
		require.Empty(t, w.values())
	})
}

func TestAScopeOfMatchers(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		shop := matching(labels.MatchRegexp, "ns", "shop-.*")
		w.as(shop, 400, "PUT", "/metrics/job/j", "m{ns=\"shop-1\"} 1\n")
		w.as(shop, 200, "PUT", "/metrics/job/j/ns/shop-1", "m 1\n")
		w.as(shop, 202, "DELETE", "/metrics/job/j/ns/shop-1", "")
		w.after(time.Second)

		// The key of this group is in the scope, but one of its series is not.
		const mixed = "m{env=\"secret\"} 1\nm{env=\"open\"} 2\n"
		open := matching(labels.MatchNotEqual, "env", "secret")
		for range 3 {
			w.as(nil, 200, "PUT", "/metrics/job/j", mixed)
		}
		for range 2 {
			for _, method := range []string{"PUT", "POST", "DELETE"} {
				require.NotContains(t, w.as(open, 400, method, "/metrics/job/j", mixed), "secret")
			}
			require.Equal(t, "[]", w.shownTo(open))
			require.Len(t, w.values(), 2)
			w.restart()
		}
		w.as(open, 400, "PUT", "/metrics/job/k", mixed)
		require.Empty(t, w.show(`job="k"`))
		w.as(nil, 200, "PUT", "/metrics/job/k", "m 1\n")
		w.as(open, 200, "PUT", "/metrics/job/k", "m 2\n")
	})
}

// The job that scrapes the port can't move a series to another scope, even if it is added after a restart.
func TestRelabellingStaysInTheScope(t *testing.T) {
	const job = "[{job_name: p, honor_labels: false, static_configs: [{targets: ['p:9091'], labels: {team: b}}], " +
		"metric_relabel_configs: [{action: labeldrop, regex: 'instance|exported_job'}, {source_labels: [to], regex: (.+), target_label: team}, " +
		"{source_labels: [to], regex: (.+), target_label: env}]}]"
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		a := &scope.User{Name: "a", Scope: scope.New(labels.FromStrings("team", "a"), matching(labels.MatchNotEqual, "env", "c").Scope.Matchers())}
		w.as(a, 200, "PUT", "/metrics/job/j", "m{to=\"b\"} 1\nm{to=\"c\"} 2\n")
		w.restart()
		w.See(target(t, job))
		w.after(time.Minute)
		want := map[string]float64{`{__name__="m", env="b", job="p", team="a", to="b"}`: 1}
		require.Equal(t, want, w.values())
		require.Contains(t, w.as(a, 400, "PUT", "/metrics/job/j", "m{to=\"c\"} 2\n"), "out-of-scope")
		w.as(a, 200, "PUT", "/metrics/job/j", "m{to=\"b\"} 1\n")
		require.Equal(t, want, w.values())
		require.Empty(t, w.show(`team="b"`, `team="c"`, `env="c"`))
	})
}

// Without stored metadata, a restart forgets the types of a group's metrics until they are pushed again.
func TestPostOfAHistogramAfterARestart(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		const format = "# TYPE h histogram\nh_bucket{le=\"%s\"} 1\nh_bucket{le=\"+Inf\"} 1\nh_sum 1\nh_count 1\n"
		w.as(team("a"), 200, "POST", backup, fmt.Sprintf(format, "1.5"))
		w.restart()
		w.as(team("a"), 200, "POST", backup, fmt.Sprintf(format, "2.5"))
		w.after(time.Minute)
		require.Len(t, w.values(), 4)
		require.Contains(t, w.shownTo(team("a")), "# TYPE h histogram")
	})
}

func TestAReloadKeepsTheTypesOfAScope(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		var o ownership
		w.join(&o)
		w.as(team("a"), 200, "PUT", backup, "# HELP m text\n# TYPE m gauge\nm 1\n")
		o.reload.Store(true)
		w.after(time.Minute)
		require.Contains(t, w.shownTo(team("a")), "# HELP m text\n# TYPE m gauge\n")
	})
}

func TestPushesCountAgainstTheSampleRate(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		u := team("a")
		u.Limits.SamplesPerSecond = 2
		for _, text := range []string{"m 1\nn 1\n", "m{i=\"%d\"} 1\nn 1\n"} { // With and without packing.
			accepted := 0
			for i := range 100 {
				r := httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), u), "PUT", backup, strings.NewReader(strings.Replace(text, "%d", fmt.Sprint(i), 1)))
				answer := httptest.NewRecorder()
				if w.ServeHTTP(answer, r); answer.Code != 200 {
					require.Equal(t, 429, answer.Code, answer.Body.String())
					break
				}
				accepted++
			}
			require.InDelta(t, 50, accepted, 49)
			w.after(time.Minute)
		}
		w.as(u, 202, "DELETE", backup, "")
	})
}

// world.Append fails the test for a series that is outside the scope of its batch.
func TestUsersShareNoBatch(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.takes = 5 * time.Millisecond
		var all sync.WaitGroup
		for i := range 9 {
			all.Go(func() { w.as(team(fmt.Sprint(i%2)), 200, "PUT", fmt.Sprint("/metrics/job/", i), "m 1\n") })
		}
		all.Wait()
		require.Equal(t, 3, w.appends, "the first push alone, then one batch for each user")
	})
}

func TestOneScopeCannotUseUpALimit(t *testing.T) {
	for limit, s := range map[string]Settings{"max_groups": {MaxGroups: 20}, "max_bytes": {MaxBytes: 2000}} {
		inWorld(t, s, func(w *world) {
			accepted := 0
			for i := range 40 {
				r := httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), team("a")), "PUT", fmt.Sprint("/metrics/job/", i), strings.NewReader("m 1\n"))
				answer := httptest.NewRecorder()
				if w.ServeHTTP(answer, r); answer.Code == 200 {
					accepted++
					continue
				}
				require.Contains(t, answer.Body.String(), "its share of barograph.push."+limit)
				w.as(team("a"), 400, "PUT", fmt.Sprint("/metrics/job/", i), "m 1 1\n") // A failed push creates no group either.
			}
			if limit == "max_groups" {
				require.Equal(t, 10, accepted)
			} else {
				require.InDelta(t, 1000, w.file.Bytes(), 100)
			}
			require.EqualValues(t, accepted, w.metric("groups"))
			w.as(team("a"), 200, "PUT", "/metrics/job/0", "m 2\n")
			w.as(team("b"), 200, "PUT", "/metrics/job/0", "m 1\n")
			w.as(nil, 200, "PUT", "/metrics/job/0", "m 1\n")
		})
	}
}

func TestImportWithinAScope(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		w.as(team("a"), 200, "PUT", "/metrics/job/a", "m 1\n")
		w.as(team("b"), 200, "PUT", "/metrics/job/b", "m 2\n")
		c := w.backUp(time.Hour)
		// A forged entry has a key in the scope, and the series of another user.
		forged := c.PushedGroups[0]
		forged.Key, forged.List = string(grouping.Of(map[string]string{"job": "forged", "team": "b"})), nil
		for _, g := range c.PushedGroups {
			if grouping.Group(g.Key).Job() == "a" {
				forged.List = g.List
			}
		}
		honest := c.PushedGroups
		c.PushedGroups = append(c.PushedGroups, forged)
		outcomes, err := w.Import(scope.WithUser(w.t.Context(), team("b")), c)
		require.NoError(t, err)
		for i, o := range outcomes {
			require.Equal(t, grouping.Group(c.PushedGroups[i].Key).Job() == "b", o.Rejected == nil, o.Rejected)
		}
		require.Equal(t, map[string]float64{`{__name__="m", job="b", team="b"}`: 2}, w.values())

		c.PushedGroups = honest
		require.Equal(t, map[string]string{"a": "added", "b": "skipped"}, w.outcomes(c))
		list := w.file.Get(grouping.Of(map[string]string{"job": "a", "team": "a"}))
		require.Equal(t, grouping.EncodeScope(team("a").Scope), grouping.ScopeOf(list), "a restore keeps the scope")
	})
}
