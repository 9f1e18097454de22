package standby

import (
	"context"
	"time"
)

const (
	// keepGroups is how long a standby removes no groups after another cluster has appeared at the URLs of its primary. A
	// primary that has lost its disks comes back empty, and the standby then has the only copy of its groups. The same
	// goes for a primary whose Raft group was recovered without them.
	keepGroups = 24 * time.Hour
	// mirrorTimeout limits how long storing groups delays the next samples. The next round stores the rest.
	mirrorTimeout = 30 * time.Second
)

// withPrimary returns the cursor after the cluster with an ID has responded, and whether the standby may remove the groups
// that this cluster lacks.
func (m Cursor) withPrimary(id string, now time.Time) (next Cursor, prune bool) {
	if m.Primary != "" && m.Primary != id {
		m.Replaced = now.UnixMilli()
	}
	m.Primary = id
	return m, !now.Before(m.KeepsGroupsUntil())
}

// WithRecovery returns the cursor after the primary has sent its catalog with Peer.Recovered.
func (m Cursor) WithRecovery(recovered int64, now time.Time) Cursor {
	if recovered == 0 || recovered == m.Recovered {
		return m
	}
	if m.Primary != "" { // A new standby has nothing from before the recovery.
		m.Replaced = now.UnixMilli()
	}
	m.Recovered = recovered
	return m
}

// KeepsGroupsUntil returns the time before which the standby removes no groups. It is zero unless Replaced is set.
func (m Cursor) KeepsGroupsUntil() time.Time {
	if m.Replaced == 0 {
		return time.Time{}
	}
	return time.UnixMilli(m.Replaced).Add(keepGroups)
}

// mirrorGroups fetches the buckets of the primary's catalog that differ from the standby's, and stores them. A failure to do so
// is logged and counted, but does not stop the replication of samples. Only errors that end the round are returned.
func (l *leader) mirrorGroups(ctx context.Context) error {
	own := l.opts.Groups()
	header, changed, err := l.peer.catalogChanges(ctx, own)
	if err != nil {
		l.reportMirror(ctx, err)
		return ctx.Err()
	}

	prune, err := l.recordPrimary(ctx, header.ClusterID)
	if err != nil {
		return err
	}
	if l.paused() {
		return ErrPaused
	}

	if changed != nil {
		limited, cancel := context.WithTimeout(ctx, mirrorTimeout)
		defer cancel()
		err = l.opts.Mirror(limited, own.Replace(header.Differing, changed), prune)
	}
	l.reportMirror(ctx, err)
	return ctx.Err()
}

// recordPrimary commits the ID of the cluster that has responded, and reports whether groups that it lacks may be removed.
func (l *leader) recordPrimary(ctx context.Context, id string) (prune bool, err error) {
	before, now := l.plan.cursor, l.opts.Clock.Now()
	l.plan.cursor, prune = before.WithRecovery(l.peer.Recovered(), now).withPrimary(id, now)
	switch {
	case id == before.Primary && l.plan.cursor.Recovered == before.Recovered:
		return prune, nil
	case id == before.Primary:
		l.opts.Logger.Warn("A Raft recovery has emptied a state of the primary; the groups and silences that it lacks are kept on this standby for 24 hours")
	case !prune:
		l.opts.Logger.Warn("The cluster ID of the primary has changed; rule groups and pushed groups that the new primary lacks are kept on this standby for 24 hours",
			"cluster_id", id, "former_cluster_id", before.Primary, "for", keepGroups)
	}
	return prune, l.commit(ctx)
}

// reportMirror records the outcome of an attempt to mirror the catalog.
func (l *leader) reportMirror(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		l.metrics.mirrorFailures.Inc()
	}

	switch {
	case err == nil && l.mirrorErr != nil:
		l.opts.Logger.Info("Rule groups and pushed groups are replicated again")
	case err != nil && l.mirrorErr == nil:
		l.opts.Logger.Warn("Could not replicate rule groups and pushed groups; retrying", "region", l.opts.Region, "err", err)
	}
	l.mirrorErr = err
}
