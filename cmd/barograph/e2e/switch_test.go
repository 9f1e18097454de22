//go:build !race

package e2e

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var switchSeries = flag.Int("switch.series", 0, "measure the pause of writes in a planned switch with so many series")

// switchSite is a standalone node of the region "home".
type switchSite struct {
	*process
	t                  *testing.T
	program, dir, addr string
	// config has top-level keys of the configuration file.
	config string
	args   []string
}

func newSwitchSite(t *testing.T, program string) *switchSite {
	return &switchSite{t: t, program: program, dir: t.TempDir(), addr: loopback.Address()}
}

// following returns a follow section with further keys.
func following(keys string, others ...*switchSite) string {
	var urls []string
	for _, other := range others {
		urls = append(urls, "'http://"+other.addr+"'")
	}
	return fmt.Sprintf("follow: {urls: [%s], every: 1s, %s}", strings.Join(urls, ", "), keys)
}

// start starts the node with some keys under barograph.
func (s *switchSite) start(keys string) {
	file := filepath.Join(s.dir, "barograph.yml")
	require.NoError(s.t, os.WriteFile(file, []byte(s.config+"\nbarograph: {self_scrape: {enabled: false}, "+keys+"}\n"), 0o600))
	s.process = launch(s.t, "http://"+s.addr+"/-/ready", filepath.Join(s.dir, "log"), s.program, append([]string{
		"serve", "--storage.path=" + s.data(), "--web.listen-address=" + s.addr, "--cluster.region=home", "--config.file=" + file, "--web.enable-admin-api",
	}, s.args...)...)
}

func (s *switchSite) data() string { return filepath.Join(s.dir, "data") }

// run runs a command of this build against the node, requires an exit code, and returns the output.
func (s *switchSite) run(code int, args ...string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), binary, append(args, "--url=http://"+s.addr)...)
	out, _ := cmd.CombinedOutput()
	require.Equal(s.t, code, cmd.ProcessState.ExitCode(), "%v: %s", args, out)
	return string(out)
}

// get returns the body of a response with status 200, or "".
func (s *switchSite) get(path string) string {
	resp, err := client.Get("http://" + s.addr + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

func (s *switchSite) isPrimary() bool { return s.get("/-/primary") != "" }

func (s *switchSite) has(expr string) bool {
	return strings.Contains(s.get("/api/v1/query?query="+url.QueryEscape(expr)), `"value"`)
}

func (s *switchSite) await(expr string) {
	s.t.Helper()
	eventually(s.t, 2*time.Minute, "the site has "+expr, func() bool { return s.has(expr) })
}

// awaitPoll returns once the site has recorded a poll of its primary.
func (s *switchSite) awaitPoll() {
	s.t.Helper()
	eventually(s.t, time.Minute, "the standby has polled", func() bool { return strings.Contains(s.get("/api/v1/status/nodes"), `"until"`) })
}

// awaitRoles returns once two new sites have recorded their roles. Until then, a restart decides them anew.
func awaitRoles(primary, standby *switchSite) {
	primary.t.Helper()
	eventually(primary.t, time.Minute, "start_as has taken effect", func() bool {
		_, err := os.Stat(filepath.Join(primary.data(), "role.json")) // It is written up to half a second after the commit.
		return err == nil && strings.Contains(primary.get("/api/v1/status/nodes"), `"term":1`)
	})
	standby.awaitPoll()
}

// A failover, the old site's return and a failback take two commands, also the second time. An archive follows along.
func TestSwitchingSites(t *testing.T) {
	testenv.Long(t)
	beside(t)
	a, b, archive := newSwitchSite(t, binary), newSwitchSite(t, binary), newSwitchSite(t, binary)
	first := following("start_as: primary", b)
	a.start(first)
	b.start(following("", a))
	archive.start(following("archive: true", a, b))
	awaitRoles(a, b)

	for round := range 2 {
		stranded, last := fmt.Sprint("stranded_", round), fmt.Sprint("last_", round)
		b.kill()
		write(t, a.addr, stranded+" 1\n")
		a.kill()
		b.start(following("", a))
		require.Contains(t, b.run(0, "cluster", "promote"), "Outstanding: what the former primary accepted after")
		require.True(t, b.isPrimary())

		a.start(first)
		require.False(t, a.isPrimary())
		b.await(stranded)

		write(t, b.addr, last+" 1\n")
		require.NotContains(t, a.run(0, "cluster", "promote"), "Outstanding")
		require.True(t, a.has(last))
		require.True(t, a.isPrimary())
		require.False(t, b.isPrimary())

		write(t, a.addr, last+" 2\n")
		b.await(last + " == 2")
		archive.await(last + " == 2 and " + stranded)
	}
}

// The check reports what differs, and a shorter retention needs --force.
func TestCheckOfPromotion(t *testing.T) {
	testenv.Long(t)
	beside(t)
	a, b := newSwitchSite(t, binary), newSwitchSite(t, binary)
	a.config = fmt.Sprintf("scrape_configs: [{job_name: j, static_configs: [{targets: ['%s']}]}]", a.addr)
	b.config = fmt.Sprintf("scrape_configs:\n- static_configs: [{targets: [%q]}] # The style does not count.\n  job_name: j", a.addr)
	a.start(following("start_as: primary", b))
	b.start(following("", a))
	eventually(t, time.Minute, "a failover would work", func() bool {
		return exec.Command(binary, "cluster", "promote", "--check", "--url=http://"+b.addr).Run() == nil
	})

	b.kill()
	b.config = fmt.Sprintf("scrape_configs: [{job_name: j, metrics_path: /missing, static_configs: [{targets: ['%s']}]}]", a.addr)
	b.args = []string{"--storage.retention=2d"}
	b.start(following("", a))
	out := b.run(1, "cluster", "promote", "--check")
	require.Contains(t, out, "This site keeps data for 2d, and the primary for 30d.")
	require.Contains(t, out, "The sites differ in their scrape jobs.")
	require.Contains(t, out, `Scrape job "j": 1 of 1 targets cannot be scraped`)

	require.Contains(t, b.run(1, "cluster", "promote"), "add --force")
	require.True(t, a.isPrimary())
	b.run(0, "cluster", "promote", "--force")
	require.False(t, a.isPrimary())
}

// TestPauseOfASwitch measures for how long neither site accepts writes, including both replays of the WAL.
func TestPauseOfASwitch(t *testing.T) {
	if *switchSeries == 0 {
		t.Skip("This measurement needs -switch.series.")
	}
	primary, standby := newSwitchSite(t, binary), newSwitchSite(t, binary)
	primary.start(following("start_as: primary", standby))
	standby.start(following("", primary))

	const perRequest, switches = 50_000, 3
	for round := range switches {
		for first := 0; first < *switchSeries; first += perRequest {
			var text strings.Builder
			for i := first; i < min(first+perRequest, *switchSeries); i++ {
				fmt.Fprintf(&text, "load{instance=\"host-%d\",id=\"%d\"} %d\n", i/1000, i%1000, round)
			}
			write(t, primary.addr, text.String())
		}

		standby.run(0, "cluster", "promote", "--no-wait")
		eventually(t, 5*time.Minute, "the primary hands over", func() bool { return !primary.isPrimary() })
		stopped := time.Now()
		eventually(t, 5*time.Minute, "the standby takes over", standby.isPrimary)
		t.Logf("switch %d: writes paused for %s", round+1, time.Since(stopped).Round(100*time.Millisecond))

		require.True(t, standby.has(fmt.Sprintf("count(load == %d) == %d", round, *switchSeries)))
		primary, standby = standby, primary
	}
}
