//go:build all_sd || enable_kubernetes_sd

package discover

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"
	yamlv2 "go.yaml.in/yaml/v2"
)

const pod = `{"kind": "Pod", "apiVersion": "v1", "metadata": {"name": %q, "namespace": "default", "uid": %[1]q, "resourceVersion": "%d", "labels": {"app": "web"}},
	"spec": {"containers": [{"name": "c", "ports": [{"containerPort": 8080}]}]}, "status": {"podIP": "10.0.0.%[2]d", "phase": "Running"}}`

func TestKubernetes(t *testing.T) {
	t.Run("pods", kubernetesPods)
	t.Run("failures", kubernetesFailures)
}

// The errors of Kubernetes' client are attributed to the right job, including those that it retries silently.
func kubernetesFailures(t *testing.T) {
	var repaired atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		refuse := func(code int) {
			w.WriteHeader(code)
			fmt.Fprintf(w, `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": "pods are not for you", "code": %d}`, code)
		}
		switch {
		case strings.Contains(r.URL.Path, "forbidden") && !repaired.Load():
			refuse(http.StatusForbidden)
		case strings.Contains(r.URL.Path, "throttled") && !repaired.Load():
			refuse(http.StatusTooManyRequests)
		case r.FormValue("sendInitialEvents") != "":
			refuse(http.StatusUnprocessableEntity)
		case r.FormValue("watch") == "":
			fmt.Fprintf(w, `{"kind": "PodList", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": [`+pod+`]}`, "a", 1)
		default:
			_ = http.NewResponseController(w).Flush() // The client may have left.
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)

	m := NewMetrics(nil)
	for _, job := range []string{"forbidden", "healthy", "throttled"} {
		c := parseConfig(t, fmt.Sprintf("kubernetes_sd_configs: [{role: pod, api_server: %q, namespaces: {names: [%s]}}]", server.URL, job))
		d := New(c, Options{Metrics: m, Jobs: func() []string { return []string{job} }})
		go Run(t.Context(), d, func([]*targetgroup.Group) {})
	}

	failures := awaitFailures(t, m, 2)
	require.Equal(t, "forbidden", failures[0].Job)
	require.Contains(t, failures[0].Reason, "pods are not for you")
	require.Equal(t, "throttled", failures[1].Job)
	require.Contains(t, failures[1].Reason, "429")

	repaired.Store(true)
	awaitFailures(t, m, 0)
}

// Pods are found through an API server, and new ones as soon as they exist.
func kubernetesPods(t *testing.T) {
	more := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		q := r.URL.Query()
		switch {
		case r.URL.Path != "/api/v1/pods" || q.Get("sendInitialEvents") != "": // Like servers that can't stream lists.
			w.WriteHeader(http.StatusUnprocessableEntity)
			fmt.Fprint(w, `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Invalid", "code": 422}`)
		case q.Get("watch") == "":
			fmt.Fprintf(w, `{"kind": "PodList", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": [`+pod+`]}`, "a", 1)
		default:
			_ = http.NewResponseController(w).Flush() // The client may have left.
			select {
			case <-more:
				fmt.Fprintf(w, `{"type": "ADDED", "object": `+pod+`}`+"\n", "b", 2)
				_ = http.NewResponseController(w).Flush()
			case <-r.Context().Done():
			}
			<-r.Context().Done()
		}
	}))
	defer server.Close()
	var configs discovery.Configs
	require.NoError(t, yamlv2.UnmarshalStrict([]byte("kubernetes_sd_configs: [{role: pod, api_server: '"+server.URL+"'}]"), &configs))
	ctx, stop := context.WithCancel(t.Context())
	updates, ended := make(chan []*targetgroup.Group), make(chan struct{})
	go func() {
		New(configs[0], Options{Set: "pods"}).Run(ctx, updates)
		close(ended)
	}()
	next := func(source, address string) {
		t.Helper()
		for {
			for _, g := range <-updates {
				if g != nil && g.Source == source {
					require.Equal(t, address, string(g.Targets[0]["__address__"]))
					require.Equal(t, "web", string(g.Labels["__meta_kubernetes_pod_label_app"]))
					return
				}
			}
		}
	}
	next("pod/default/a", "10.0.0.1:8080")
	close(more)
	next("pod/default/b", "10.0.0.2:8080")
	stop()
	<-ended
}
