package ruler_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/storagetest/variants"
)

// The types of rules have no variables with defaults, so these tests name none.

func TestVariantsOfRuleFile(t *testing.T) {
	testenv.NoRace(t)
	runVariantsOfRuleFile(t, "testdata/variants/rules.yml")
}

func TestVariantsOfExampleRules(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for _, pattern := range []string{"../docs/examples/*.alerts.yml", "../docs/examples/*.rules.yml"} {
		paths, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, paths)
		for _, path := range paths {
			runVariantsOfRuleFile(t, path)
		}
	}
}

func runVariantsOfRuleFile(t *testing.T, path string) {
	variants.Run(t, path, variants.Reader{Use: func(text []byte) error {
		groups, err := rules.File(text, rules.Options{})
		if err != nil {
			return err
		}
		bubble.Test(t, func(t *testing.T) {
			requireEvaluation(t, startWithResults(t, rules.Source{Path: "rules.yml", Groups: groups}), len(groups))
		})
		return nil
	}})
}

func TestVariantsOfUploadedGroup(t *testing.T) {
	testenv.NoRace(t)
	variants.Run(t, "testdata/variants/group.yml", variants.Reader{Use: func(text []byte) (err error) {
		bubble.Test(t, func(t *testing.T) {
			n := startWithResults(t)
			mux := http.NewServeMux()
			for _, route := range n.Routes() {
				mux.Handle(route.Pattern, route.Handler)
			}

			posted := httptest.NewRecorder()
			mux.ServeHTTP(posted, httptest.NewRequest(http.MethodPost, "/config/v1/rules/team", bytes.NewReader(text)))
			if posted.Code == http.StatusBadRequest {
				err = errors.New(posted.Body.String())
				require.Empty(t, n.Status())
				return
			}
			require.Equal(t, http.StatusAccepted, posted.Code, posted.Body)
			requireEvaluation(t, n, 1)

			listed := httptest.NewRecorder()
			mux.ServeHTTP(listed, httptest.NewRequest(http.MethodGet, "/config/v1/rules", nil))
			require.Equal(t, http.StatusOK, listed.Code, listed.Body)
		})
		return err
	}})
}

// startWithResults starts a node on which every expression has a result.
func startWithResults(t *testing.T, files ...rules.Source) *node {
	f := newFleet(t, 1)
	f.files = files
	f.edit = func(o *options) {
		o.Query = func(context.Context, string, int64) (promql.Vector, error) { return one(1), nil }
	}
	f.start(0)
	return f.nodes[0]
}

// requireEvaluation waits for an evaluation at the default interval, and expects that it has covered all rules of so many groups.
func requireEvaluation(t *testing.T, n *node, groups int) {
	time.Sleep(time.Minute + 2*arrives)
	status := n.Status()
	require.Len(t, status, groups)
	for _, g := range status {
		for _, r := range g.Rules {
			require.True(t, r.Evaluated, "%s: %s", r.Name, r.Err)
		}
	}
}
