package site

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// localSeries returns merge.Hole.Local: a site's own metrics, and the series of targets on localhost, which is another machine
// at the other site. That is not so if the URLs of that site are on localhost too.
func localSeries(selfJob string, loopbackTargets []labels.Labels, urls []string) func(series.Labels) bool {
	type target struct{ job, instance string }
	local := map[target]bool{}
	if !slices.ContainsFunc(urls, onThisMachine) {
		for _, ls := range loopbackTargets {
			local[target{ls.Get(model.JobLabel), ls.Get(model.InstanceLabel)}] = true
		}
	}

	return func(ls series.Labels) bool {
		job := string(ls.Get(model.JobLabel))
		return job == selfJob || local[target{job, string(ls.Get(model.InstanceLabel))}]
	}
}

func onThisMachine(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return strings.EqualFold(u.Hostname(), "localhost") || err == nil && ip.IsLoopback()
}
