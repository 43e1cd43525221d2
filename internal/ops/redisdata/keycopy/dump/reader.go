package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Reader reads values with their expiries. Both sides of a copy must be read in the same way.
type Reader struct {
	// Exact is set if the servers have PEXPIRETIME. Otherwise expiries are computed from PTTL.
	Exact bool
}

// ExpiryCommand returns the command that reads a key's expiry.
func (r Reader) ExpiryCommand() string {
	if r.Exact {
		return "PEXPIRETIME"
	}
	return "PTTL"
}

// Send buffers the commands that read a key. The caller flushes them, and then calls Receive for each key.
func (r Reader) Send(conn *remote.Conn, key string) error {
	return errors.Join(conn.Send("DUMP", key), conn.Send(r.ExpiryCommand(), key))
}

// Receive reads the two replies to a Send for key, and returns the key's value and expiry. It consumes both even if the
// first is an error, so that the pipeline stays in step.
func (r Reader) Receive(ctx context.Context, conn *remote.Conn, key string) (Value, error) {
	dumped, err := conn.Receive(ctx)
	expires, expiryErr := conn.Receive(ctx)
	if err := cmp.Or(err, expiryErr); err != nil {
		return Value{}, fmt.Errorf("read key %.60q of the source: %w", key, err)
	}
	return r.Decode(dumped, expires), nil
}

// Absent is the reply of PTTL, PEXPIRETIME and HPEXPIRETIME for a key or field that does not exist.
const Absent = -2

// Decode combines the replies to DUMP and ExpiryCommand into a value with an absolute expiry. It returns the zero
// Value, a missing key, if the key expired between the two commands or the payload is an empty collection.
func (r Reader) Decode(dumped, expires client.Value) Value {
	if expires.Int == Absent || rdb.HoldsNothing(dumped.Bytes) {
		return Value{}
	}
	v := Value{Payload: dumped.Bytes}
	if expires.Int >= 0 {
		v.Expires = expires.Int
		if !r.Exact {
			v.Expires += clock.Wall().UnixMilli()
		}
	}
	return v
}

// Difference describes how the target's value differs from the source's, or returns "".
func (r Reader) Difference(source, target Value) string {
	if r.Exact {
		return difference(source, target, 0, clock.Wall())
	}
	return difference(source, target, expiryTolerance, clock.Wall())
}
