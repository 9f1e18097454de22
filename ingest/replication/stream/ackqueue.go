package stream

import (
	"fmt"
	"sync"
)

// maxQueuedAcks is the number of waiting acks at which no more frames are read.
const maxQueuedAcks = 1024

// ackQueue has the acks to be sent over a stream.
type ackQueue struct {
	conn Conn
	line *line
	wake chan struct{}
	mu   struct {
		sync.Mutex
		acks  []ack
		beat  bool   // a heartbeat waits for an answer
		asked uint64 // its timestamp
		err   error  // sending has failed
	}
	taken sync.Cond
}

func newAckQueue(conn Conn, l *line) *ackQueue {
	a := &ackQueue{conn: conn, line: l, wake: make(chan struct{}, 1)}
	a.taken.L = &a.mu
	return a
}

// room waits until there is room for answers to more frames. An error means that the stream has failed.
func (a *ackQueue) room() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.mu.acks) >= maxQueuedAcks && a.mu.err == nil {
		a.taken.Wait()
	}
	return a.mu.err
}

// add queues an ack for the next message, which notify triggers at the latest. Acks for frames in flight always have room.
func (a *ackQueue) add(answer ack) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.acks = append(a.mu.acks, answer)
}

// notify wakes the sending goroutine.
func (a *ackQueue) notify() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// beat queues an answer to a heartbeat.
func (a *ackQueue) beat(asked uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.beat, a.mu.asked = true, asked
	a.notify()
}

func (a *ackQueue) take(spare []ack) (acks []ack, beat bool, asked uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	acks, beat, asked = a.mu.acks, a.mu.beat, a.mu.asked
	a.mu.acks, a.mu.beat = spare, false
	a.taken.Broadcast()
	return acks, beat, asked
}

// run sends acks until quit is closed, and then the remaining ones.
func (a *ackQueue) run(quit <-chan struct{}) error {
	err := a.loop(quit)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.err = err
	a.taken.Broadcast()
	return err
}

func (a *ackQueue) loop(quit <-chan struct{}) error {
	var acks []ack
	var msg []byte
	for last := false; ; {
		clear(acks)
		var beat bool
		var asked uint64
		acks, beat, asked = a.take(acks[:0])
		var err error
		if msg, err = a.send(msg, acks); err != nil {
			return err
		}
		if beat {
			if msg, err = a.answer(msg, asked); err != nil {
				return err
			}
		}
		if beat || len(acks) > 0 {
			continue
		}
		if last {
			return nil
		}
		select {
		case <-quit:
			last = true
		case <-a.wake:
		}
	}
}

// answer appends the answer to a heartbeat, if there is one.
func (a *ackQueue) answer(msg []byte, asked uint64) ([]byte, error) {
	w, ok := a.line.answer()
	if !ok {
		return msg, nil
	}
	msg = appendBeat(msg[:0], kindAnswer, w, asked)
	if err := a.conn.Send(msg); err != nil {
		return msg, fmt.Errorf("answer a heartbeat: %w", err)
	}
	return msg, nil
}

func (a *ackQueue) send(msg []byte, acks []ack) ([]byte, error) {
	for len(acks) > 0 {
		msg = append(msg[:0], kindAcks)
		for len(acks) > 0 && len(msg) < batchBytes {
			msg = appendAck(msg, &acks[0])
			acks = acks[1:]
		}
		if err := a.conn.Send(msg); err != nil {
			return msg, fmt.Errorf("send acks: %w", err)
		}
	}
	return msg, nil
}
