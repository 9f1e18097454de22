package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// lifeLog records what components do.
type lifeLog struct {
	mu     sync.Mutex
	events []string
}

func (l *lifeLog) add(event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, event)
}

// component returns a component with one task and one resource.
func (l *lifeLog) component(name string, startErr error) component {
	return component{name: name, start: func(s *scope) error {
		l.add("start " + name)
		s.onStop(func() error {
			l.add("close " + name)
			return nil
		})
		s.run(func(ctx context.Context) error {
			<-ctx.Done()
			l.add("cancel " + name)
			return nil
		})
		return startErr
	}}
}

func runQuietly(ctx context.Context, components ...component) error {
	return runComponents(ctx, slog.New(slog.DiscardHandler), components, func() {})
}

func TestComponentsStopInReverse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var l lifeLog
		ctx, cancel := context.WithCancel(t.Context())
		producer := l.component("b", nil)
		producer.producer = true
		last := component{name: "c", start: func(s *scope) error {
			s.onStop(func() error {
				synctest.Wait()
				l.add("close c")
				return nil
			})
			cancel()
			return nil
		}}
		require.NoError(t, runQuietly(ctx, l.component("a", nil), producer, last))
		require.Equal(t, []string{"start a", "start b", "cancel b", "close c", "close b", "cancel a", "close a"}, l.events)
	})
}

func TestComponentFailsToStart(t *testing.T) {
	broken := errors.New("broken")
	for startErr, want := range map[error]error{broken: broken, errInterrupted: nil} {
		var l lifeLog
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.Equal(t, want, runQuietly(ctx, l.component("a", nil), l.component("b", startErr), l.component("c", nil)))
		require.Equal(t, []string{"start a", "start b", "cancel b", "close b", "cancel a", "close a"}, l.events)
	}
}

// A task that fails stops the node. Its error is reported once, together with those of the shutdown.
func TestTaskFails(t *testing.T) {
	var l lifeLog
	failure, closing := errors.New("task failed"), errors.New("close failed")
	err := runQuietly(t.Context(), l.component("a", nil), component{name: "b", start: func(s *scope) error {
		s.run(func(context.Context) error { return failure })
		s.onStop(func() error { return closing })
		s.onStop(func() error { return failure })
		return nil
	}})
	require.EqualError(t, err, "task failed\nclose failed")
	require.Equal(t, []string{"start a", "cancel a", "close a"}, l.events)
}
