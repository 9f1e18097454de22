package access

import (
	"context"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/singleflight"
)

const (
	// maxPendingChecks is the number of password checks that may run or wait. Further ones are refused at once.
	maxPendingChecks = 64
	// maxCheckWait is how long a check waits for a slot.
	maxCheckWait = 5 * time.Second
	// cpuShare is the inverse of the share of all cores that wrong passwords may use.
	cpuShare = 4
)

var (
	errBusy          = errors.New("too many password checks")
	errWrongPassword = errors.New("wrong password")
)

// passwords checks passwords against bcrypt hashes. It remembers the right ones, which then need no slot. Wrong ones get
// at most 1/cpuShare of the CPU: there are few slots, and on a small machine a slot also rests after each failure.
type passwords struct {
	key     blinder
	known   sync.Map // bcrypt hash -> blinded hash of its password
	checks  singleflight.Group
	pending chan struct{}
	slots   chan struct{}
	rest    float64 // as a multiple of the time of a failed check
	compare func(hash, password []byte) error
	metrics *metrics
}

func newPasswords(m *metrics) *passwords {
	cores := runtime.GOMAXPROCS(0)
	slots := max(1, cores/cpuShare)
	return &passwords{
		key: newBlinder(), pending: make(chan struct{}, maxPendingChecks), slots: make(chan struct{}, slots),
		rest: max(0, float64(cpuShare*slots)/float64(cores)-1), compare: bcrypt.CompareHashAndPassword, metrics: m,
	}
}

// retain forgets the passwords of all other hashes.
func (p *passwords) retain(hashes []string) {
	keep := make(map[string]bool, len(hashes))
	for _, h := range hashes {
		keep[h] = true
	}
	p.known.Range(func(hash, _ any) bool {
		if !keep[hash.(string)] {
			p.known.Delete(hash)
		}
		return true
	})
}

// check returns the user with the name and password, nil if there is none, or errBusy. A name without a password is checked
// against another user's hash, and always the same one, so that it takes as long as a name with one.
func (p *passwords) check(ctx context.Context, users *Users, name, password string) (*account, error) {
	if len(users.hashes) == 0 {
		return nil, nil
	}
	choice := p.key.hash(name)
	hash := users.hashes[binary.LittleEndian.Uint64(choice[:])%uint64(len(users.hashes))]
	a := users.byName[name]
	if a != nil && a.hash != "" {
		hash = a.hash
	} else {
		a = nil
	}
	sum := p.key.hash(password)
	remembered := func() bool {
		v, _ := p.known.Load(hash)
		known, _ := v.(digest)
		return subtle.ConstantTimeCompare(known[:], sum[:]) == 1 && a != nil
	}
	if remembered() {
		return a, nil
	}

	// A client often sends many requests at once. Their check does not end with the request that happens to start it.
	key := string(choice[:]) + string(sum[:]) + hash + strconv.FormatBool(a != nil)
	_, err, _ := p.checks.Do(key, func() (any, error) {
		if remembered() { // An equal check has just ended.
			return nil, nil
		}
		if !p.acquire(context.WithoutCancel(ctx)) {
			return nil, errBusy
		}

		p.metrics.passwordChecks.Inc()
		start := time.Now()
		if p.compare([]byte(hash), []byte(password)) != nil || a == nil {
			time.AfterFunc(time.Duration(p.rest*float64(time.Since(start))), p.release)
			return nil, errWrongPassword
		}
		p.known.Store(hash, sum)
		p.release()
		return nil, nil
	})
	switch {
	case errors.Is(err, errWrongPassword):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return a, nil
}

// acquire waits for a slot, and reports whether it got one.
func (p *passwords) acquire(ctx context.Context) bool {
	select {
	case p.pending <- struct{}{}:
	default:
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxCheckWait)
	defer cancel()
	select {
	case p.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		<-p.pending
		return false
	}
}

func (p *passwords) release() {
	<-p.slots
	<-p.pending
}
