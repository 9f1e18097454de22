//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A sitePair is a primary and a second site, which are standalone nodes below one directory.
type sitePair struct {
	t               *testing.T
	dir             string
	mode            string // of barograph.follow
	primary, second *switchSite
}

func newSitePair(t *testing.T, program, mode string) *sitePair {
	p := &sitePair{t: t, dir: t.TempDir(), mode: mode, primary: newSwitchSite(t, program), second: newSwitchSite(t, program)}
	p.primary.dir, p.second.dir = filepath.Join(p.dir, "primary"), filepath.Join(p.dir, "second")
	for _, s := range p.sites() {
		s.args = []string{fixtureRetention}
		require.NoError(t, os.Mkdir(s.dir, 0o755))
	}
	return p
}

func (p *sitePair) sites() []*switchSite { return []*switchSite{p.primary, p.second} }

func (p *sitePair) start() {
	p.primary.start(following("start_as: primary, mode: "+p.mode, p.second))
	p.second.start(following("mode: "+p.mode, p.primary))
}

// awaitRoles returns once both sites have recorded their roles.
func (p *sitePair) awaitRoles() {
	if p.mode != "active" {
		awaitRoles(p.primary, p.second)
		return
	}
	for _, s := range p.sites() {
		eventually(p.t, time.Minute, "the site has its role", func() bool {
			_, err := os.Stat(filepath.Join(s.data(), "role.json"))
			return err == nil && strings.Contains(s.get("/api/v1/status/nodes"), `"term":1`)
		})
	}
}

func (p *sitePair) kill() {
	p.second.kill()
	p.primary.kill()
}

// asRegion returns the site with the helpers of a region. It can't be started through them.
func (s *switchSite) asRegion() *region {
	return &region{t: s.t, dir: s.dir, nodes: []*regionNode{{process: s.process, name: filepath.Base(s.dir), web: s.addr}}}
}

// write sends a sample as senders do: only to the primary, or to both active sites.
func (p *sitePair) write(text string) {
	p.primary.asRegion().importText(p.primary.asRegion().nodes[0], text)
	if p.mode == "active" {
		p.second.asRegion().importText(p.second.asRegion().nodes[0], text)
	}
}

// Both sites of 0.8.0 were killed, the second one before the last write. After the upgrade they keep their roles, and the second one
// catches up and can be promoted.
func TestSitesOfRelease080(t *testing.T) {
	testenv.Long(t)
	modes := []string{"standby", "active"}
	for _, mode := range modes {
		if name := release08 + release("-"+mode); name.needsWriting() {
			newSitePair(t, release08.build(t), mode).writeFixture(name)
		}
	}
	beside(t)
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			p := newSitePair(t, binary, mode)
			(release08 + release("-"+mode)).unpack(t, p.dir)
			f := readFixture(t, p.dir)
			p.start()
			p.check(f)
			require.True(t, p.primary.isPrimary())
			require.False(t, p.second.isPrimary())

			for _, s := range p.sites() {
				s.asRegion().finalize()
			}
			p.write("after_upgrade 1\n")
			p.second.await("after_upgrade")
			for _, s := range p.sites() {
				s.asRegion().onAllNodes("flush")
				s.asRegion().onAllNodes("seal")
			}
			p.check(f)

			p.kill()
			p.start()
			p.check(f)
			p.awaitRoles()
			p.second.run(0, "cluster", "promote")
			require.True(t, p.second.isPrimary())
			p.check(f)
		})
	}
}

// check waits until both sites give the answers of the fixture.
func (p *sitePair) check(f fixture) {
	p.t.Helper()
	p.second.await("count_over_time(missed[100y])")
	for _, s := range p.sites() {
		f.check(s.asRegion())
		s.asRegion().requireNoLoss()
	}
}

func (p *sitePair) writeFixture(name release) {
	p.start()
	p.awaitRoles()
	primary, begin := p.primary.asRegion(), time.Now()
	status, text := primary.send(primary.nodes[0], http.MethodPost, "/config/v1/rules/team", "text/plain", backedUpRules)
	require.Less(p.t, status, http.StatusMultipleChoices, text)

	// The first day is in parts, and the last hour only in the WAL.
	const hour, end = 60, historyDays * samplesPerDay
	for i, from := range []int{0, end - hour} {
		primary.writeHistory(begin, from, from+hour)
		if p.mode == "active" {
			p.second.asRegion().writeHistory(begin, from, from+hour)
		}
		p.second.await(fmt.Sprintf("sum(count_over_time(temperature[7d])) == %d", (i+1)*hour*historyInstances))
		if i == 0 {
			primary.onAllNodes("flush")
			p.second.asRegion().onAllNodes("flush")
		}
	}
	eventually(p.t, time.Minute, "the second site has the rules", func() bool { return strings.Contains(p.second.get("/config/v1/rules"), "Warm") })

	p.second.kill()
	primary.importText(primary.nodes[0], "missed{instance=\"1\"} 1\n")
	f := fixture{Answers: map[string]json.RawMessage{}, Rules: p.primary.get("/config/v1/rules")}
	for _, expr := range []string{"temperature[7d]", "requests_total[7d]", "latency_seconds[7d]", "missed[7d]"} {
		path := fmt.Sprintf("/api/v1/query?time=%d&query=%s", time.Now().Unix()+1, expr)
		f.Answers[path] = dataOf(p.t, p.primary.addr, path)
		require.Contains(p.t, string(f.Answers[path]), `"instance"`, expr)
	}
	p.primary.kill()

	f.save(p.t, p.dir)
	name.pack(p.t, p.dir, fixtureFile, "primary/data", "second/data")
}
