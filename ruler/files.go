package ruler

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/backoff"
)

// digest identifies a set of rule files.
func digest(files []rules.Source) string {
	if len(files) == 0 {
		return ""
	}
	h := sha256.New()
	part := func(s string) {
		_, _ = h.Write([]byte{byte(len(s) >> 24), byte(len(s) >> 16), byte(len(s) >> 8), byte(len(s))})
		_, _ = h.Write([]byte(s))
	}
	for _, f := range files {
		for _, g := range f.Groups {
			part(f.Path)
			part(g.Name)
			part(g.YAML)
			if f.Mode.IsGlobal() {
				part(string(f.Mode))
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// refusedFor is the time before rejected files are proposed again.
const refusedFor = time.Minute

// upgradeInterval is how often a node with global rule files checks whether all nodes have been upgraded.
const upgradeInterval = time.Second

// tellFiles proposes this node's rule files whenever they differ from its last proposal. Global files are held back until all
// nodes know global groups.
func (r *Ruler) tellFiles(ctx context.Context) {
	warned := false
	for {
		wait := time.Duration(0) // 0 waits for a change
		for failures := 1; ; failures++ {
			view, _ := r.opts.Ledger.View()
			s := r.settings.Load()
			localOnly := false
			if view.Digests[r.opts.Self] != s.digest && !r.knowsGlobal() {
				if s, localOnly = s.withoutGlobal(); localOnly {
					wait = upgradeInterval
				}
			}
			if localOnly && !warned && r.isTold(view, r.opts.Clock.Now().UnixMilli()) {
				warned = true
				r.opts.Logger.Warn("Global rules are not evaluated until all nodes of the cluster are upgraded")
			}
			if view.Digests[r.opts.Self] == s.digest {
				break
			}
			c := filesCommand(r.opts.Self, s)
			c.Files.LocalOnly = localOnly
			c.Files.Keep = r.opts.Ledger.Writes() >= ledger.OutagesVersion
			_, err := r.change(ctx, c)
			if err == nil {
				r.opts.Logger.Info("Applied changed rule files", "files", len(s.Files))
				break
			}
			var refused *ledger.RefusedError
			if errors.As(err, &refused) && (!localOnly || !r.knowsGlobal()) {
				r.opts.Logger.Error("Changed rule files were rejected; the previous rules stay in force. Retrying in a minute", "err", err)
				wait = refusedFor
				break
			}
			if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
				return
			}
		}
		if !r.awaitFiles(ctx, wait) {
			return
		}
	}
}

// awaitFiles waits for a change of the settings, for at most that long if it is not 0. It returns false when ctx has ended.
func (r *Ruler) awaitFiles(ctx context.Context, most time.Duration) bool {
	var over <-chan time.Time
	if most > 0 {
		t := time.NewTimer(most)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-ctx.Done():
		return false
	case <-r.filesApplied:
	case <-over:
	}
	return true
}

func filesCommand(self string, s *settings) *ledger.Command {
	f := &ledger.Files{Node: self, Digest: s.digest}
	for _, src := range s.Files {
		for _, g := range src.Groups {
			f.Groups = append(f.Groups, ledger.Source{Namespace: src.Path, Name: g.Name, YAML: g.YAML, Mode: src.Mode})
		}
	}
	return &ledger.Command{Files: f}
}
