package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
)

// component is one step of a node's start. Components start in order, and stop in the reverse order.
type component struct {
	name string
	// start builds the component, and registers with the scope what it runs and what must be released. The next component
	// starts when it has returned.
	start func(*scope) error
	// producer is set for components that produce writes by themselves. Their tasks are cancelled as soon as the shutdown
	// begins, so that they end together, while the writes of clients drain.
	producer bool
}

// errInterrupted is returned by a start function that was still waiting when the shutdown began.
var errInterrupted = errors.New("the node was stopped while it started")

// scope owns the goroutines and resources of one component.
type scope struct {
	// shutdown ends when the node begins to shut down, and fail begins that.
	shutdown context.Context
	fail     context.CancelCauseFunc

	ctx     context.Context
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	closers []func() error
}

// run runs a task until the component stops. If it returns an error before that, the node shuts down with that error.
func (s *scope) run(task func(context.Context) error) {
	s.tasks.Go(func() {
		if err := task(s.ctx); err != nil {
			s.fail(err)
		}
	})
}

// onStop registers a function that is called when the component stops, after its tasks have returned.
func (s *scope) onStop(f func() error) { s.closers = append(s.closers, f) }

// stop stops the component, and returns err together with any new errors.
func (s *scope) stop(err error) error {
	s.cancel()
	s.tasks.Wait()
	for _, f := range slices.Backward(s.closers) {
		if closing := f(); closing != nil && !errors.Is(err, closing) {
			err = errors.Join(err, closing)
		}
	}
	return err
}

// runComponents starts the components, and stops them when ctx ends, a start fails or a task fails. It calls onStarted
// after each successful start.
func runComponents(ctx context.Context, logger *slog.Logger, components []component, onStarted func()) (err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var started []*scope
	for _, c := range components {
		s, parent := &scope{shutdown: ctx, fail: fail}, ctx
		if !c.producer {
			parent = context.WithoutCancel(ctx)
		}
		s.ctx, s.cancel = context.WithCancel(parent)
		started = append(started, s)
		logger.Debug("Starting a component", "component", c.name)
		if err = c.start(s); err != nil {
			fail(err)
			break
		}
		onStarted()
	}
	<-ctx.Done()
	if errors.Is(err, errInterrupted) {
		err = nil
	}
	if cause := context.Cause(ctx); err == nil && !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
		err = cause
	}
	for i, s := range slices.Backward(started) {
		logger.Debug("Stopping a component", "component", components[i].name)
		err = s.stop(err)
	}
	return err
}
