//go:build !race

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// readers are a standalone standby of a region, and a Prometheus that receives the region's remote write.
type readers struct {
	primary           *region
	standby, receiver *regionNode
}

// newReaders starts Prometheus, and configures the standby.
func newReaders(primary *region, prometheus string, standbyArgs ...string) *readers {
	r := &readers{
		primary:  primary,
		standby:  &regionNode{name: "the standby", web: loopback.Address(), args: standbyArgs},
		receiver: &regionNode{name: "the receiver", web: loopback.Address()},
	}
	require.NoError(primary.t, os.WriteFile(r.path("prometheus.yml"), []byte("global: {}\n"), 0o600))
	launch(primary.t, "http://"+r.receiver.web+"/-/ready", r.path("prometheus.log"), prometheus, "--config.file="+r.path("prometheus.yml"),
		"--storage.tsdb.path="+r.path("prometheus"), "--web.listen-address="+r.receiver.web, "--web.enable-remote-write-receiver")

	var urls []string
	for _, n := range primary.nodes {
		urls = append(urls, "'http://"+n.web+"'")
	}
	follow := fmt.Sprintf("barograph: {follow: {urls: [%s], every: 1s}}", strings.Join(urls, ", "))
	require.NoError(primary.t, os.WriteFile(r.path("standby.yml"), []byte(follow), 0o600))
	return r
}

func (r *readers) path(name string) string { return filepath.Join(r.primary.dir, name) }

// remoteWriteConfig returns the section that the primary's configuration needs.
func (r *readers) remoteWriteConfig() string {
	return fmt.Sprintf("remote_write: [{url: 'http://%s/api/v1/write', queue_config: {batch_send_deadline: 1s}}]\n", r.receiver.web)
}

func (r *readers) startStandby(program string) {
	n := r.standby
	args := []string{"serve", "--storage.path=" + r.path("standby"), "--web.listen-address=" + n.web, "--config.file=" + r.path("standby.yml")}
	n.process = launch(r.primary.t, "http://"+n.web+"/-/ready", r.path("standby.log"), program, append(args, n.args...)...)
}

// stopStandby stops the standby, unless it has been stopped already.
func (r *readers) stopStandby() { require.Zero(r.primary.t, r.standby.terminate()) }

// awaitSending waits until remote write has begun. A destination gets no samples from before that.
func (r *readers) awaitSending() {
	eventually(r.primary.t, time.Minute, "remote write has begun", func() bool {
		return strings.Contains(r.primary.text(r.primary.nodes[0], "/api/v1/status/remote_write"), `"state":"sending"`)
	})
}

// await waits until both readers have the samples.
func (r *readers) await(samples sampleSet, when string) {
	t := r.primary.t
	t.Helper()
	defer func() {
		if t.Failed() {
			r.logSenders()
		}
	}()
	samples.await(t, r.standby, when)
	samples.await(t, r.receiver, when)
}

// logSenders logs the metrics that tell samples that remote write has given up from ones that it has not sent yet.
func (r *readers) logSenders() {
	metrics := regexp.MustCompile(`(?m)^barograph_remote_write_(dropped|lag).*`)
	for _, n := range r.primary.nodes {
		r.primary.t.Log(n.name, metrics.FindAllString(r.primary.metrics(n), -1))
	}
}
