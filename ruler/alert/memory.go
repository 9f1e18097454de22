package alert

import (
	"errors"
	"fmt"
)

// Account is a share of the node's memory.
type Account interface {
	// Take takes n bytes, or returns an error and takes none.
	Take(n int64) error
	Give(n int64)
}

// ErrMemory wraps the errors of an Account.
var ErrMemory = errors.New("not enough memory for labels and annotations")

// Memory counts what one evaluation or one backtest holds. It is not safe for concurrent use.
type Memory struct {
	// Account is nil for no limit.
	Account Account
	held    int64
}

// Held returns the bytes that were taken so far.
func (m *Memory) Held() int64 { return m.held }

// Take takes n bytes before they are allocated.
func (m *Memory) Take(n int64) error {
	if m.Account != nil && n > 0 {
		if err := m.Account.Take(n); err != nil {
			return fmt.Errorf("%w: %w", ErrMemory, err)
		}
	}
	m.held += n
	return nil
}

// ShrinkTo gives back all but n bytes.
func (m *Memory) ShrinkTo(n int64) {
	if n >= m.held {
		return
	}
	if m.Account != nil {
		m.Account.Give(m.held - n)
	}
	m.held = n
}
