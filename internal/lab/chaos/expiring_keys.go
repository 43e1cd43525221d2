package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// maxKeyLife is the longest expiry of a key, maxExpiringKeys the number of keys that a task client uses at a time.
	maxKeyLife      = 10 * time.Second
	maxExpiringKeys = 12
	// expiryTolerance is how early or late a key may expire: nodes accept clocks that differ by as much.
	expiryTolerance = 2500 * time.Millisecond
	// goneReads is how often an expired key is read.
	goneReads = 5
)

// expiringKeysTask writes keys with an expiry, each once. It reads them through different nodes until they are gone,
// and a few times after that.
type expiringKeysTask struct {
	name  string
	count int
	keys  []*expiringKey
}

// expiringKey is one key of an expiringKeysTask.
type expiringKey struct {
	key  string
	life time.Duration
	// called is when the write was sent, written when it was acknowledged.
	called, written time.Duration
	gone            bool // a read has found the key expired
	goneReads       int
}

// step writes a new key, if there are few, and reads a random one.
func (m *expiringKeysTask) step(ctx context.Context, e *taskClient) error {
	if len(m.keys) < maxExpiringKeys {
		m.count++
		k := &expiringKey{
			key:  fmt.Sprintf("%s:%d", m.name, m.count),
			life: time.Duration(50+e.rng.Int64N(maxKeyLife.Milliseconds())) * time.Millisecond,
		}
		k.called = clock.Monotonic()
		if _, err := e.conn.Do(ctx, "SET", k.key, "v", "PX", k.life.Milliseconds()); err != nil {
			return err // the time of the write is unknown
		}
		k.written = clock.Monotonic()
		m.keys = append(m.keys, k)
	}
	at := e.rng.IntN(len(m.keys))
	k, called := m.keys[at], clock.Monotonic()
	value, err := e.conn.Do(ctx, "GET", k.key)
	if err != nil {
		return err
	}
	if err := k.check(!value.IsNull(), called, clock.Monotonic()); err != nil {
		e.tally.violate("database %d: %v", e.database, err)
	}
	if k.goneReads == goneReads {
		m.keys[at] = m.keys[len(m.keys)-1]
		m.keys = m.keys[:len(m.keys)-1]
		e.disconnect() // the next keys are read through another node
	}
	return nil
}

// check checks the result of a read, and records it.
func (k *expiringKey) check(there bool, called, returned time.Duration) error {
	switch {
	case there && k.gone:
		return fmt.Errorf("key %s is back, though it had been seen to expire", k.key)
	case there && called > k.written+k.life+expiryTolerance:
		return fmt.Errorf("key %s lasts for %v and is there after %v", k.key, k.life, called-k.written)
	case !there && returned < k.called+k.life-expiryTolerance:
		return fmt.Errorf("key %s lasts for %v and is gone after %v", k.key, k.life, returned-k.called)
	case !there:
		k.gone = true
		k.goneReads++
	}
	return nil
}
