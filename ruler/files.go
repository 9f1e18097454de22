package ruler

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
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

// heldInterval is how often a node checks whether files that it holds back may take effect.
const heldInterval = time.Second

// proposeFiles proposes this node's rule files whenever they differ from its last proposal, until ctx ends.
func (r *Ruler) proposeFiles(ctx context.Context) {
	p := &filesProposer{Ruler: r}
	for r.awaitFiles(ctx, p.step(ctx)) {
	}
}

// filesProposer is the state of proposeFiles.
type filesProposer struct {
	*Ruler
	failures   int       // of proposals, in a row
	warnedHeld *settings // the last ones that were logged as held back
}

// step proposes the files if that is due. It returns the time until the next step, or 0 if only a reload calls for one.
func (p *filesProposer) step(ctx context.Context) (wait time.Duration) {
	view, _ := p.opts.Ledger.View()
	s, proposed := p.settings.Load(), view.Digests[p.opts.Self]
	if proposed == s.digest && !p.restoresFiles(view, s) {
		if !p.hasCaughtUp(view) { // A later proposal may still turn up.
			return heldInterval
		}
		return 0
	}
	if ok, lacking := p.mayApply(view, s); !ok {
		if len(lacking) > 0 && p.warnedHeld != s {
			p.warnedHeld = s
			p.opts.Logger.Warn("The rule files of this node would remove groups; they are held back until most nodes have them",
				"groups", len(lacking), "first", lacking[0])
		}
		return heldInterval
	}

	c := filesCommand(p.opts.Self, s)
	c.Files.Keep = true
	_, err := p.change(ctx, c)
	_, refused := errors.AsType[*ledger.RefusedError](err)
	switch {
	case err == nil:
		p.failures = 0
		p.opts.Logger.Info("Applied changed rule files", "files", len(s.Files))
		return 0
	case refused:
		p.opts.Logger.Error("Changed rule files were rejected; the previous rules stay in force. Retrying in a minute", "err", err)
		return refusedFor
	}
	p.failures++
	return retryBackoff.Delay(p.failures)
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
	return &ledger.Command{Files: &ledger.Files{Node: self, Digest: s.digest, Groups: s.groups()}}
}

// groups returns the groups of all files.
func (s *settings) groups() (all []ledger.Source) {
	for _, file := range s.Files {
		for _, g := range file.Groups {
			all = append(all, ledger.Source{Namespace: file.Path, Name: g.Name, YAML: g.YAML, Mode: file.Mode})
		}
	}
	return all
}
