package importer

import (
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// stagingLife is the time to live of a staging key, which each piece renews: longer than a failover of the target,
	// and short enough that a writer's crash does not leave the key behind for long.
	stagingLife = time.Minute
	// discardTimeout bounds the attempt to delete a staging key after an error. If it fails, the key expires.
	discardTimeout = 2 * time.Second
)

// errStagingLost says that a staging key has expired, was evicted or was flushed. The value must be written again.
var errStagingLost = errors.New("the staging key of a large value disappeared before the value was complete")

// replacement replaces a key atomically by a collection that is too large for one command. It assembles the collection
// under a staging key in the same slot and then renames that, which copies nothing in KataKV or Redis. Readers, and
// whoever takes over after a crash, find the old value or the new one.
type replacement struct {
	key     string
	value   *rdb.Value
	expires int64 // in Unix milliseconds; 0: never
	// keepExisting leaves an existing key as it is: the value is published by RENAMENX.
	keepExisting bool
	// execute executes commands together and in order. If repeatable is set, executing them twice does no harm.
	execute func(ctx context.Context, commands [][]any, repeatable bool) error
	// parallel is how many calls of execute may run at a time.
	parallel int
}

// write replaces the key. After an error the key has its old value, or the new one if the outcome is unknown.
func (p *replacement) write(ctx context.Context) error {
	err := p.attempt(ctx)
	if !errors.Is(err, errStagingLost) {
		return err
	}
	// The target also deletes the staging key if the value, or all fields written so far, have expired.
	now, elements := clock.Wall(), len(p.value.Elements)
	switch gone := isPast(p.expires, now) || p.value.Expire(now.UnixMilli()); {
	case gone && p.keepExisting:
		return nil
	case gone:
		return p.execute(ctx, [][]any{{"DEL", p.key}}, true)
	case len(p.value.Elements) < elements:
		return p.attempt(ctx)
	}
	return err
}

// attempt assembles the value under a new staging key and publishes it.
func (p *replacement) attempt(ctx context.Context) error {
	name := stagingName(p.key)
	err := p.stage(ctx, name)
	if err == nil {
		err = p.execute(ctx, p.publication(name), false)
	}
	if err == nil {
		return nil
	}
	discarding, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	_ = p.execute(discarding, [][]any{{"DEL", name}}, false)
	if reply, ok := errors.AsType[*client.ReplyError](err); ok && strings.HasSuffix(reply.Text, "no such key") {
		return errStagingLost
	}
	return err
}

// stage writes all pieces to the staging key. No piece is in flight when it returns.
func (p *replacement) stage(ctx context.Context, name string) error {
	var group sync.WaitGroup
	failure, fail := context.WithCancelCause(context.Background()) // keeps the first error
	defer fail(nil)
	room := make(chan struct{}, p.parallel)
	var guard [][]any
	for piece := range pieces(name, p.value) {
		repeatable := unordered[piece[0][0]]
		commands := append(append(guard, piece...), []any{"PEXPIRE", name, stagingLife.Milliseconds()})
		room <- struct{}{}
		if failure.Err() != nil {
			break
		}
		group.Go(func() {
			if err := p.execute(ctx, commands, repeatable); err != nil {
				fail(err)
			}
			<-room
		})
		if !repeatable || guard == nil {
			group.Wait()
		}
		// Renaming the staging key to itself fails if it has disappeared, so a collection that lacks its earlier
		// pieces is never published.
		guard = [][]any{{"RENAME", name, name}}
	}
	group.Wait()
	return context.Cause(failure)
}

// unordered are the commands that may add elements to a collection in any order, and more than once.
var unordered = map[any]bool{"HSET": true, "SADD": true, "ZADD": true}

// publication returns the commands that turn a complete staging key into the key.
func (p *replacement) publication(name string) [][]any {
	expiry, rename := []any{"PERSIST", name}, "RENAME"
	if p.expires != 0 {
		expiry = []any{"PEXPIREAT", name, p.expires}
	}
	if p.keepExisting {
		rename = "RENAMENX"
	}
	// If the rename is refused, the staging key must not stay behind without its short time to live.
	return [][]any{expiry, {rename, name, p.key}, {"DEL", name}}
}

// stagingName returns a new name for a staging key in the slot of key. Late writes of an earlier attempt cannot reach
// it.
func stagingName(key string) string {
	return command.StagingPrefix + "{" + slotTags()[slot.Of([]byte(key))] + "}" + rand.Text()
}

// slotTags returns a hash tag for each slot.
var slotTags = sync.OnceValue(func() *[katakv.SlotCount]string {
	var tags [katakv.SlotCount]string
	for i, missing := 0, len(tags); missing > 0; i++ {
		tag := strconv.Itoa(i)
		if s := slot.Of([]byte(tag)); tags[s] == "" {
			tags[s] = tag
			missing--
		}
	}
	return &tags
})
