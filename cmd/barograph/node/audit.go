package node

import (
	"context"
	"path/filepath"
	"sync"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/cmd/barograph/web/querylog"
	"github.com/barograph-db/barograph/querier"
)

// logs record what users do.
type logs struct {
	audit    *audit.Log
	queryLog *querylog.Log
}

// newLogs returns the audit log and the query log. Each configuration that is applied later reopens the query log.
func (n *Node) newLogs() logs {
	l := logs{
		audit:    audit.New(audit.Options{Logger: n.logger, Registerer: n.registry, BasicAuthVerified: n.web.HasUsers}),
		queryLog: querylog.New(n.registry),
	}
	n.onReload = append(n.onReload, func(f *config.File) {
		path := f.Global.QueryLogFile
		if path != "" && !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(n.cfg.ConfigFile), path)
		}
		l.queryLog.SetFile(path)
	})
	return l
}

// logQuery adds a query to the query log.
func (l *logs) logQuery(ctx context.Context, q querier.Finished) {
	l.queryLog.Add(ctx, querylog.Query{
		Text: q.Query, Start: q.Start, End: q.End, Step: q.Step, Stats: q.Stats, Err: q.Err, Client: q.Client, Method: q.Method, Path: q.Path,
		Person: q.Person, Dashboard: q.Dashboard, Panel: q.Panel, GrafanaRule: q.GrafanaRule,
		Took: q.Took, Evaluated: q.Cost.Evaluated, Samples: q.Cost.Samples, PeakBytes: q.Cost.PeakBytes,
	})
}

// startLogs runs both logs until stop is called, which must be after the last request and the last rule evaluation.
func (l *logs) startLogs() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { l.audit.Run(ctx) })
	running.Go(func() { l.queryLog.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
