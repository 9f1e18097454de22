package coveragetest

import (
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// ruleStatus is a rule in the response of /api/v1/rules.
type ruleStatus struct {
	Name, Health, LastError, Warning string
	LastEvaluation                   time.Time
	Coverage                         coverage.Coverage
}

// rule waits for an evaluation, and reads what it has recorded.
func (r reading) rule() outcome {
	var rule ruleStatus
	evaluated := poll(r.patience, func() bool {
		rule = r.ruleStatus()
		return rule.LastEvaluation.After(r.since)
	})

	isAboutData := strings.Contains(rule.LastError, "missing") || strings.Contains(rule.LastError, "region far")
	switch {
	case !evaluated:
		return waits
	case rule.Health == "err" && isAboutData:
		return fails
	case rule.Health != "ok" || rule.Coverage.Complete() != (rule.Warning == ""):
		return unexpected("has the status %+v", rule)
	}

	var recorded vectorData
	params := url.Values{"query": {rule.Name}, "lookback_delta": {"5m"}}
	if err := r.send(http.MethodGet, r.address("/api/v1/query", params), "").decode(&recorded); err != nil {
		return unexpected("%v", err)
	}
	return r.classify(recorded.sum(), rule.Coverage)
}

// ruleStatus returns the status of the only rule, or zero if the node does not show it.
func (r reading) ruleStatus() ruleStatus {
	var data struct {
		Groups []struct{ Rules []ruleStatus }
	}
	err := r.send(http.MethodGet, r.node.url+"/api/v1/rules", "").decode(&data)
	if err != nil || len(data.Groups) == 0 {
		return ruleStatus{}
	}
	return data.Groups[0].Rules[0]
}

// backup requests rounds until one is complete, and restores it.
func (r reading) backup() outcome {
	r.local = true
	complete := poll(r.patience, func() bool {
		var round struct{ Complete bool }
		err := r.sendWithin(r.patience, http.MethodPost, r.node.url+"/api/v1/admin/backup", "").decode(&round)
		return err == nil && round.Complete
	})
	if !complete {
		return waits
	}
	return stored(r.restore())
}

func (r reading) restore() outcome {
	ctx := r.t.Context()
	directory, err := bucket.Open(r.opts.Backups)
	if err != nil {
		return unexpected("%v", err)
	}
	clusters, err := restore.NewSource(directory, restore.Options{}).Clusters(ctx)
	if err != nil || len(clusters) != 1 {
		return unexpected("has backups of %d clusters: %v", len(clusters), err)
	}
	newest, err := clusters[0].Open(ctx, math.MaxInt64)
	if err != nil {
		return unexpected("%v", err)
	}
	partial := 1.0
	if newest.Manifest.Coverage.Complete() {
		partial = 0
	}
	if !poll(r.patience, func() bool { return r.metric("barograph_backup_partial") == partial }) {
		return unexpected("has a wrong barograph_backup_partial")
	}

	plan, err := newest.Plan(ctx, restore.Selection{Span: series.Span{Mint: r.old.UnixMilli(), Maxt: r.old.UnixMilli()}}, math.MinInt64)
	if err != nil {
		return unexpected("%v", err)
	}

	restored := seriesSink{}
	damaged, err := plan.Run(ctx, restored, func(int64) {})
	if err != nil || len(damaged) > 0 {
		return unexpected("can't be restored: %v, %v", damaged, err)
	}
	return r.classify(len(restored), newest.Manifest.Coverage)
}

// seriesSink is a restore.Sink that collects the labels of series.
type seriesSink map[string]bool

func (s seriesSink) Add(one chunk.Series) error {
	s[one.Labels.String()] = true
	return nil
}

func (seriesSink) Flush() error { return nil }

// standby waits until the standby says that it has caught up, and queries it.
func (r reading) standby() outcome {
	r.node, r.local = r.follower, true
	caughtUp := poll(r.patience, func() bool {
		hasPolled := !math.IsNaN(r.metric("barograph_follow_lag_seconds"))
		return hasPolled && r.metric("barograph_follow_owed_seconds") == 0
	})
	if !caughtUp {
		return waits
	}
	return stored(r.query())
}

// stored returns the outcome of a reader, given that of a read of its copy.
func stored(read outcome) outcome {
	if read == warns {
		return notes
	}
	return read
}
