package dirimport

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestCommonExtraLabels(t *testing.T) {
	of := func(metric string, more ...string) labels.Labels {
		return labels.FromStrings(append([]string{"__name__", metric, "job", "app"}, more...)...)
	}
	probes := []labels.Labels{of("a"), of("b"), of("c")}

	for name, c := range map[string]struct {
		onServer []labels.Labels
		want     string
	}{
		"nothing":              {nil, "{}"},
		"the same series":      {probes, "{}"},
		"another job":          {[]labels.Labels{labels.FromStrings("__name__", "a", "job", "other", "site", "east")}, "{}"},
		"external labels":      {[]labels.Labels{of("a", "site", "east"), of("b", "site", "east")}, `{site="east"}`},
		"one forwarded metric": {[]labels.Labels{of("a", "site", "east")}, `{site="east"}`},
		"also scraped":         {[]labels.Labels{of("a"), of("a", "site", "east")}, `{site="east"}`},
		"both replicas":        {[]labels.Labels{of("a", "replica", "1"), of("a", "replica", "2")}, `{replica="1"}`},
		"a metric's new label": {[]labels.Labels{of("a", "code", "200"), of("b"), of("c")}, "{}"},
		"a forced label":       {[]labels.Labels{of("a", "team", "shop")}, "{}"},
		"forced and external":  {[]labels.Labels{of("a", "site", "east", "team", "shop")}, `{site="east"}`},
	} {
		require.Equal(t, c.want, commonExtraLabels(probes, c.onServer, []string{"team"}).String(), name)
	}
}
