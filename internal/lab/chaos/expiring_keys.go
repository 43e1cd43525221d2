package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

const (
	// maxTTL is the longest TTL of a key, maxExpiringKeys the number of keys that a task client uses at a time.
	maxTTL          = 10 * time.Second
	maxExpiringKeys = 12
	// goneReads is how often an expired key is read.
	goneReads = 5
)

// expiringKeys writes keys with a TTL. It reads them through different nodes until they are gone, and a few times more.
type expiringKeys struct {
	switchNode func()
	count      int
	keys       []*workload.ExpiringKey
}

// step is one action of the client that tests TTLs. It writes a key with a random TTL while it tracks fewer than
// maxExpiringKeys. Otherwise it reads a random one, and reports a violation if the key expired too early or too late,
// or came back. After goneReads misses it drops the key and switches to another node.
func (x *expiringKeys) step(c *workload.Client, done func()) {
	if len(x.keys) < maxExpiringKeys {
		x.count++
		k := &workload.ExpiringKey{
			Key: fmt.Sprintf("expiring:%d", x.count),
			TTL: time.Duration(50+c.Rand.Int64N(maxTTL.Milliseconds())) * time.Millisecond,
		}
		c.Send(workload.NoRetry(k.Set()), func(r workload.Result) {
			if k.Call, k.Return = r.Call, r.Return; r.Applied() { // otherwise the time of expiry is unknown
				x.keys = append(x.keys, k)
			}
			done()
		})
		return
	}
	at := c.Rand.IntN(len(x.keys))
	k := x.keys[at]
	c.Send(workload.NoRetry(workload.Command{"get", k.Key}), func(r workload.Result) {
		if r.Applied() {
			if err := k.Observe(r.Reply.Kind != check.Nil, r.Call, r.Return); err != nil {
				c.Fail(err)
			}
		}
		if k.Misses == goneReads {
			x.keys = slices.Delete(x.keys, at, at+1)
			x.switchNode()
		}
		done()
	})
}
