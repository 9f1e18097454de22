package ruler_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Rule files that are too large to be committed are rejected when they are loaded.
func TestTooManyRulesInFiles(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("x", 9<<20):           "all rule files together take",
		strings.Repeat("expr: x\n", 200_000): "the rule files take",
		strings.Repeat("expr: x\n", 50_000):  "",
	} {
		s := ruler.Settings{Files: []rules.Source{{Path: "a.rules", Groups: []rules.Text{{Name: "a", YAML: text}}}}}
		if err := s.Validate(); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

// A group that another node accepted but this one can't parse is shown with the error.
func TestStatusOfUnreadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.start(0)
		c := ledger.Command{Set: &ledger.Set{
			Namespace: "new", Name: "g", YAML: "name: g\nlabels: {team: x}\nrules:\n- {record: a, expr: 'newest_function(b)'}\n- {alert: A, expr: 'up == 0', for: 1m}\n",
		}}
		_, err := ledger.DecodeResult(f.nodes[0].ledger.Apply(c.Encode()), 0)
		require.NoError(t, err)
		synctest.Wait()
		status := f.nodes[0].Status()
		require.Len(t, status, 1)
		require.Len(t, status[0].Rules, 2)
		require.Zero(t, status[0].Began)
		for i, want := range []string{"newest_function(b)", "up == 0"} {
			r := status[0].Rules[i]
			require.Equal(t, want, r.Query)
			require.Contains(t, r.Err, "newest_function")
			require.Equal(t, labels.FromStrings("team", "x"), r.Labels)
			require.False(t, r.Evaluated)
		}
	})
}

// A change without a quorum has another status than an invalid one.
func TestRuleAPIWithoutQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.edit = func(o *options) {
			o.Propose = func(ctx context.Context, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
		}
		f.start(0)
		mux := http.NewServeMux()
		for _, r := range f.nodes[0].Routes() {
			mux.Handle(r.Pattern, r.Handler)
		}
		ask := func(method, path, body string, header ...string) *httptest.ResponseRecorder {
			r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
			for i := 0; i+1 < len(header); i += 2 {
				r.Header.Set(header[i], header[i+1])
			}
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, r)
			return w
		}
		group := "name: g\nrules: [{record: a, expr: b}]"
		began := time.Now()
		w := ask(http.MethodPost, "/config/v1/rules/team", group)
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Contains(t, w.Body.String(), "not confirmed")
		require.LessOrEqual(t, time.Since(began), 15*time.Second)
		require.Equal(t, http.StatusForbidden, ask(http.MethodPost, "/config/v1/rules/team", group, "Sec-Fetch-Site", "cross-site").Code)
		require.Equal(t, http.StatusForbidden, ask(http.MethodDelete, "/config/v1/rules/team", "", "Sec-Fetch-Site", "cross-site").Code)
		for _, namespace := range []string{"%2Fa", "a%5Cb", "a%00b", "%ff", strings.Repeat("a", 257)} {
			w := ask(http.MethodPost, "/config/v1/rules/"+namespace, group)
			require.Equal(t, http.StatusBadRequest, w.Code, namespace)
		}
		for text, want := range map[string]string{
			"": "the text is empty; it must have a rule group\n",
			"name: a\nrules:\n  - record: x\n    expr: sum(\n":     "4:11: group \"a\", rule 1, \"x\": could not parse expression: 1:5: parse error: unclosed left parenthesis\n",
			"name: a\nrules: []\n---\nname: b\n":                   "4: a second YAML document begins here, after ---, and only one is allowed\n",
			"name: arules:  - record: x    expr: up  # by curl -d": "curl -d removes them, --data-binary does not",
		} {
			w := ask(http.MethodPost, "/config/v1/rules/team", text, "Content-Type", "application/x-www-form-urlencoded")
			require.Equal(t, http.StatusBadRequest, w.Code)
			require.Contains(t, w.Body.String(), want)
		}
	})
}

// Groups of a joining node are committed, even if that takes several attempts.
func TestCarry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		before := ledger.New()
		for _, name := range []string{"a", "b"} {
			c := ledger.Command{Set: &ledger.Set{Namespace: "team", Name: name, YAML: "name: " + name + "\nrules: []\n"}}
			before.Apply(c.Encode())
		}
		view, _ := before.View()
		f := newFleet(t, 1)
		var trials atomic.Int32
		f.edit = func(o *options) {
			propose := o.Propose
			o.Propose = func(ctx context.Context, c []byte) ([]byte, error) {
				if trials.Add(1) < 4 {
					return nil, context.DeadlineExceeded
				}
				return propose(ctx, c)
			}
		}
		f.start(0)
		require.NoError(t, f.nodes[0].Carry(t.Context(), view.Groups))
		require.Len(t, f.nodes[0].Managed("team"), 2)
		require.Empty(t, f.nodes[0].Managed("other"))
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		trials.Store(0)
		require.ErrorIs(t, f.nodes[0].Carry(gone, view.Groups), context.Canceled)
	})
}
