package discover

import (
	"context"
	"log/slog"
	"sync"

	"k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/metrics"
	"k8s.io/klog/v2"
)

// kubernetes is global because the hooks of Kubernetes' client are.
var kubernetes kubernetesHooks

// kubernetesHooks attributes the errors of Kubernetes' client to discoveries. The client does not use a discovery's logger, and
// gets nothing of its context but the Done channel, so that channel identifies the discovery.
type kubernetesHooks struct {
	install sync.Once
	running sync.Map // *health by Done channel
}

// setUp installs the hooks. It must be called before a client runs.
func (k *kubernetesHooks) setUp(logger *slog.Logger) {
	k.install.Do(func() {
		klog.SetSlogLogger(logger)
		runtime.ErrorHandlers = append(runtime.ErrorHandlers, k.handleError)
		metrics.Register(metrics.RegisterOpts{RequestResult: k})
	})
}

// track returns the context for a discovery whose errors go to h, until end is called.
func (k *kubernetesHooks) track(ctx context.Context, h *health) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancel(ctx) // Other discoveries may share the parent's channel.
	k.running.Store(ctx.Done(), h)
	return ctx, func() {
		cancel()
		k.running.Delete(ctx.Done())
	}
}

func (k *kubernetesHooks) healthOf(ctx context.Context) (*health, bool) {
	value, _ := k.running.Load(ctx.Done())
	h, ok := value.(*health)
	return h, ok
}

// handleError receives the errors of lists and watches, such as a missing permission.
func (k *kubernetesHooks) handleError(ctx context.Context, err error, _ string, _ ...any) {
	if h, ok := k.healthOf(ctx); ok && err != nil {
		h.failed(partialError, err.Error())
	}
}

// Increment implements metrics.ResultMetric. It receives the result of each request, which is the only sign of refused
// connections, timeouts and throttling: the client retries those without reporting an error.
func (k *kubernetesHooks) Increment(ctx context.Context, code, _, host string) {
	h, ok := k.healthOf(ctx)
	if !ok {
		return
	}
	switch code {
	case "<error>":
		h.failed(connectionError, "the API server at "+host+" is unreachable")
	case "429":
		h.failed(connectionError, "the API server at "+host+" responds with 429 Too Many Requests")
	case "200":
		h.resolved(connectionError)
	}
}
