package api

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

// Each target is listed once, with the state from its latest scrape. Targets that no node has scraped are listed, too.
func TestJoinTargets(t *testing.T) {
	target := func(instance, node string, second int) Target {
		t := Target{ScrapePool: "j", ScrapeURL: "http://" + instance, Labels: labels.FromStrings("instance", instance), Node: node}
		if node != "" {
			t.LastScrape = time.Unix(int64(second), 0)
		}
		return t
	}
	known := []Target{target("a", "n1", 10), target("b", "", 0), target("c", "", 0), target("d", "n1", 10), target("e", "n1", 10)}
	theirs := []Target{target("b", "n2", 7), target("d", "n2", 11), target("e", "n3", 9), target("own", "n2", 5), target("b", "n3", 8)}
	require.Equal(t, []Target{
		target("a", "n1", 10), target("b", "n3", 8), target("c", "", 0), target("d", "n2", 11), target("e", "n1", 10), target("own", "n2", 5),
	}, joinTargets(known, theirs))
}

// A metadata query arrives at another node unchanged.
func TestMetadataRequest(t *testing.T) {
	q := MetadataQuery{
		Targets: []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "job", "a|b")}, Metric: "up", Limit: 3, Distinct: true,
	}
	got, err := newMetadataRequest(q).query()
	require.NoError(t, err)
	require.Equal(t, q.Targets[0].String(), got.Targets[0].String())
	require.True(t, got.Targets[0].Matches("b"))
	got.Targets = q.Targets
	require.Equal(t, q, got)
	_, err = metadataRequest{Targets: []labels.Matcher{{Type: labels.MatchRegexp, Value: "("}}}.query()
	require.Error(t, err)
}
