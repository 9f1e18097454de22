package standby

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
)

const (
	// keepGroups is how long a standby removes no groups after another cluster has appeared at the URLs of its primary. A
	// primary that has lost its disks comes back empty, and the standby then has the only copy of its groups.
	keepGroups = 24 * time.Hour
	// unsupportedInterval is how often a primary that sends no catalog is asked whether it has been upgraded.
	unsupportedInterval = 10 * time.Minute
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
	return m, m.Replaced == 0 || now.Sub(time.UnixMilli(m.Replaced)) >= keepGroups
}

// mirrorGroups replicates rule groups and pushed groups. A failure is logged and counted, but does not stop the replication
// of samples.
func (r *reading) mirrorGroups(ctx context.Context) {
	if time.Since(r.unsupported) < unsupportedInterval {
		return
	}
	err := r.mirror(ctx)
	if err != nil && !wire.RejectsCatalog(err) {
		r.mirrorErr = err
	}
	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		if r.mirrorFails {
			r.opts.Logger.Info("Rule groups and pushed groups are replicated again")
		}
	case wire.RejectsCatalog(err):
		if r.unsupported.IsZero() {
			r.opts.Logger.Warn("The release of the primary does not send rule groups and pushed groups; upgrade it to replicate them", "region", r.opts.Region)
		}
		r.unsupported = time.Now()
	case !r.mirrorFails:
		r.opts.Logger.Warn("Could not replicate rule groups and pushed groups; retrying", "region", r.opts.Region, "err", err)
	}
	if r.mirrorFails = err != nil; r.mirrorFails {
		r.metrics.mirrorFailures.Inc()
	}
}

// mirror fetches the buckets of the primary's catalog that differ from the standby's, and stores them.
func (r *reading) mirror(ctx context.Context) error {
	own := r.opts.Groups()
	header, changed, err := r.peer.catalogChanges(ctx, own)
	if err != nil {
		return err
	}
	before := r.cursor
	next, prune := before.withPrimary(header.ClusterID, time.Now())
	if next.Primary != before.Primary {
		if !prune {
			r.opts.Logger.Warn("The cluster ID of the primary has changed; rule groups and pushed groups that the new primary lacks are kept on this standby for 24 hours",
				"cluster_id", next.Primary, "former_cluster_id", before.Primary, "for", keepGroups)
		}
		r.cursor = next
		if err := r.agree(ctx); err != nil {
			r.cursor = before
			return err
		}
	}
	if changed == nil || r.opts.State.Cursor().Promoted != 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mirrorTimeout)
	defer cancel()
	return r.opts.Mirror(ctx, own.Replace(header.Differing, changed), prune)
}
