//go:build dist

package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var runPods = flag.Bool("pods.run", false, "run TestPods, which takes up to an hour")

// The release whose chart and image TestPods upgrades.
const (
	previousVersion = "0.8.0"
	previousCommit  = "6ea0a3ff"
)

// An operator follows the manual on a real kubelet, while a client writes.
func TestPods(t *testing.T) {
	if !*runPods {
		t.Skip("`make pods-test` runs it")
	}
	previous := checkout(t, previousCommit)
	current, err := newRelease(t.Context(), "../..", "")
	require.NoError(t, err)

	// Three pods, one replacement and two more.
	const volumes = 6
	g := startGuest(t, volumes, buildImage(t, previous, previousVersion), buildImage(t, current.root, current.version))

	g.run("helm install barograph " + previous + "/cmd/dist/chart --set image.repository=barograph --values cmd/dist/pods/values.yaml")
	g.run("kubectl rollout status statefulset barograph")
	load := startLoad(t, g.url)

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"upgrade", func() { g.upgrade(current.version) }},
		{"turn on tokens and the key", func() { g.secure(load) }},
		{"change the configuration", g.changeConfiguration},
		{"make a typo", g.makeTypo},
		{"replace a volume", func() { g.run(recipe(t, "Replace a volume")) }},
		{"scale to five and back", g.scale},
		{"reinstall", g.reinstall},
	} {
		step.run()
		t.Logf("after the step %q: %s", step.name, load.check())
	}
}

// buildImage returns the path of an archive with the image of a checkout. It has only the discovery of Kubernetes.
func buildImage(t *testing.T, root, version string) string {
	r := &release{root: root, version: version, revision: "unknown", tags: "enable_kubernetes_sd", time: time.Unix(0, 0)}
	work := t.TempDir()
	programs, err := r.build(t.Context(), work, "linux/amd64")
	require.NoError(t, err)

	path := filepath.Join(t.TempDir(), version+".tar")
	require.NoError(t, r.image(path, work, "amd64", programs[:1]))
	return path
}

// recipe returns the first commands of a section of the manual.
func recipe(t *testing.T, heading string) string {
	return firstCommands(t, manualSection(t, heading))
}

// awaitValue waits until a query returns a value.
func (g *guest) awaitValue(expr string, want int) {
	g.t.Helper()
	eventually(g.t, guestTimeout, fmt.Sprint(expr, " is ", want), func() bool {
		return strings.Contains(get(g.url+query(expr)), fmt.Sprintf(`,"%d"]`, want))
	})
}

func (g *guest) upgrade(version string) {
	out, err := g.try("helm upgrade barograph cmd/dist/chart --reuse-values")
	require.Error(g.t, err, out)
	require.Contains(g.t, out, "choose how this release is secured")

	g.run(recipe(g.t, "Upgrade from 0.8.0"))
	g.run("helm upgrade barograph cmd/dist/chart --reuse-values --set kubernetesJobs.enabled=true")
	require.Contains(g.t, get(g.url+"/api/v1/status/buildinfo"), version)

	g.awaitValue(`count(count by (job) (up{job=~"apiserver|kubelet|cadvisor|pods"} == 1))`, 4)
	g.awaitValue(`target_value{namespace="default",pod="target",node="localhost"}`, 1)
	g.awaitValue(`group(container_memory_working_set_bytes{pod="barograph-0",node="localhost"})`, 1)
}

// secure lets the chart generate its Secrets. All later requests have the administrator's token.
func (g *guest) secure(l *load) {
	g.run(recipe(g.t, "Turn on tokens and the key"))
	eventually(g.t, guestTimeout, "a request without a token is refused", func() bool {
		resp, err := client.Get(g.url + query("up"))
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusUnauthorized
	})

	token := g.run(recipe(g.t, "Tokens and the cluster key"))
	g.url = strings.Replace(g.url, "//", "//admin:"+token+"@", 1)
	l.url.Store(new(g.url))
}

func (g *guest) changeConfiguration() {
	const podIDs = "kubectl get pods --selector app.kubernetes.io/name=barograph --output jsonpath='{.items[*].metadata.uid}'"
	before := g.run(podIDs)
	g.run(recipe(g.t, "Change the configuration"))
	eventually(g.t, guestTimeout, "a node has the new configuration", func() bool {
		return strings.Contains(get(g.url+"/api/v1/status/config"), "evaluation_interval: 30s")
	})
	require.Equal(g.t, before, g.run(podIDs), "no pod has been replaced")
}

func (g *guest) makeTypo() {
	out, err := g.try("helm upgrade barograph cmd/dist/chart --reuse-values --set config.global.scrape_intervall=5s")
	require.Error(g.t, err, out)
	g.t.Log(out)
	require.Contains(g.t, g.run("kubectl logs job/barograph-check --all-containers"), "scrape_intervall")
	require.NotContains(g.t, g.run("kubectl get configmap barograph --output yaml"), "scrape_intervall")
}

func (g *guest) scale() {
	g.run("helm upgrade barograph cmd/dist/chart --reuse-values --set replicas=5")
	g.run("kubectl rollout status statefulset barograph")
	g.await(`status=$(kubectl exec barograph-0 -- barograph cluster status); grep barograph-4 <<<"$status"; ! grep -i moves <<<"$status"`)
	g.run("kubectl exec barograph-0 -- barograph cluster status")

	out, err := g.try("helm upgrade barograph cmd/dist/chart --reuse-values --set replicas=3")
	require.Error(g.t, err, out)
	require.Contains(g.t, out, "going from 5 to 3 replicas")

	lastOfFour := recipe(g.t, "Scale")
	g.run(strings.NewReplacer("barograph-3", "barograph-4", "replicas=3", "replicas=4").Replace(lastOfFour))
	g.run(lastOfFour)
}

// reinstall runs the manual's first commands, over the volumes and Secrets that are left.
func (g *guest) reinstall() {
	g.run("helm uninstall barograph --wait")
	g.await(`test -z "$(kubectl get pods --selector app.kubernetes.io/name=barograph --output name)"`)
	g.run(strings.Replace(recipe(g.t, "With the Helm chart"), "registry.example.org/barograph", "barograph --values cmd/dist/pods/values.yaml", 1))
}

// load writes the number of each request to several series. They have no timestamps, since the guest's clock falls behind.
type load struct {
	t   *testing.T
	url atomic.Pointer[string]
	mu  struct {
		sync.Mutex
		acknowledged []int
		failed       int
	}
}

const (
	loadSeries   = 20
	loadInterval = 2 * time.Second
)

func startLoad(t *testing.T, url string) *load {
	l := &load{t: t}
	l.url.Store(&url)
	var writer sync.WaitGroup
	writer.Go(func() { l.run(t.Context()) })
	t.Cleanup(writer.Wait)
	return l
}

func (l *load) run(ctx context.Context) {
	for number := 0; ctx.Err() == nil; number++ {
		var body strings.Builder
		for i := range loadSeries {
			fmt.Fprintf(&body, "load{series=\"%d\"} %d\n", i, number)
		}
		resp, err := client.Post(*l.url.Load()+"/api/v1/import/prometheus", "text/plain", strings.NewReader(body.String()))
		if err == nil {
			resp.Body.Close()
		}

		l.mu.Lock()
		if err == nil && resp.StatusCode < http.StatusMultipleChoices {
			l.mu.acknowledged = append(l.mu.acknowledged, number)
		} else {
			l.mu.failed++
		}
		l.mu.Unlock()

		select {
		case <-ctx.Done():
		case <-time.After(loadInterval):
		}
	}
}

// check requires that all samples are stored that have been acknowledged so far, and describes the requests.
func (l *load) check() string {
	l.mu.Lock()
	acknowledged, failed := l.mu.acknowledged, l.mu.failed
	l.mu.Unlock()
	require.NotEmpty(l.t, acknowledged)

	type series struct {
		Metric map[string]string
		Values [][2]any // times and values
	}
	var response struct{ Data struct{ Result []series } }
	eventually(l.t, guestTimeout, "a query succeeds", func() bool {
		return json.Unmarshal([]byte(get(*l.url.Load()+query("load[4h]"))), &response) == nil
	})
	require.Len(l.t, response.Data.Result, loadSeries)
	for _, s := range response.Data.Result {
		stored := map[any]bool{}
		for _, sample := range s.Values {
			stored[sample[1]] = true
		}
		for _, number := range acknowledged {
			require.True(l.t, stored[strconv.Itoa(number)], "%s lacks the sample of request %d", s.Metric, number)
		}
	}
	return fmt.Sprintf("%d requests were acknowledged and are stored, and %d have failed", len(acknowledged), failed)
}
