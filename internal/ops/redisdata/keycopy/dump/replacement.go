package dump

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
	// StagingLife is the time to live of a staging key, which each chunk renews: longer than a failover of the target,
	// and short enough that a writer's crash does not leave the key behind for long.
	StagingLife = time.Minute
	// discardTimeout bounds the attempt to delete a staging key after an error. If it fails, the key expires.
	discardTimeout = 2 * time.Second
)

// ErrStagingLost says that a staging key has expired, was evicted or was flushed. The value must be written again.
var ErrStagingLost = errors.New("the staging key of a large value disappeared before the value was complete")

// Replacement replaces a key atomically by a collection that is too large for one command. It assembles the collection
// under a staging key in the same slot and then renames that, which copies nothing in KataKV or Redis. Readers, and
// whoever takes over after a crash, find the old value or the new one.
type Replacement struct {
	Key     string
	Value   *rdb.Value
	Expires int64 // in Unix milliseconds; 0: never
	// KeepExisting leaves an existing key as it is: the value is published by RENAMENX.
	KeepExisting bool
	// Execute executes commands together and in order. If repeatable is set, executing them twice does no harm.
	Execute func(ctx context.Context, commands [][]any, repeatable bool) error
	// Parallel is how many calls of Execute may run at a time.
	Parallel int
}

// Write replaces the key atomically by the collection. After an error the key has its old value, or the new one if the
// outcome is unknown.
//
// A lost staging key is not a failure if expiry explains it. If the whole value has expired, the key is deleted, unless
// KeepExisting is set. If only some hash fields have, the rest is written again.
func (p *Replacement) Write(ctx context.Context) error {
	err := p.attempt(ctx)
	if !errors.Is(err, ErrStagingLost) {
		return err
	}
	// The target also deletes the staging key if the value, or all fields written so far, have expired.
	now, elements := clock.Wall(), len(p.Value.Elements)
	switch gone := IsPast(p.Expires, now) || p.Value.Expire(now.UnixMilli()); {
	case gone && p.KeepExisting:
		return nil
	case gone:
		return p.Execute(ctx, [][]any{{"DEL", p.Key}}, true)
	case len(p.Value.Elements) < elements:
		return p.attempt(ctx)
	}
	return err
}

// attempt assembles the value under a new temporary staging key, and renames that to the real key. After a failure it
// tries to delete the staging key, even if ctx has ended. It returns [ErrStagingLost] if a RENAME found that the
// staging key had disappeared.
func (p *Replacement) attempt(ctx context.Context) error {
	name := stagingName(p.Key)
	err := p.stage(ctx, name)
	if err == nil {
		err = p.Execute(ctx, p.publication(name), false)
	}
	if err == nil {
		return nil
	}
	discarding, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	_ = p.Execute(discarding, [][]any{{"DEL", name}}, false)
	if reply, ok := errors.AsType[*client.ReplyError](err); ok && strings.HasSuffix(reply.Text, "no such key") {
		return ErrStagingLost
	}
	return err
}

// stage writes all chunks of the collection to the temporary staging key name. Each chunk renews that key's time to
// live. Chunks of lists and streams run in order, and all others in parallel. No chunk is in flight when it returns.
func (p *Replacement) stage(ctx context.Context, name string) error {
	var group sync.WaitGroup
	failure, fail := context.WithCancelCause(context.Background()) // keeps the first error
	defer fail(nil)
	semaphore := make(chan struct{}, p.Parallel)
	var guard [][]any
	for chunk := range Chunks(name, p.Value) {
		repeatable := unordered[chunk[0][0]]
		commands := append(append(guard, chunk...), []any{"PEXPIRE", name, StagingLife.Milliseconds()})
		semaphore <- struct{}{}
		if failure.Err() != nil {
			break
		}
		group.Go(func() {
			if err := p.Execute(ctx, commands, repeatable); err != nil {
				fail(err)
			}
			<-semaphore
		})
		// The first chunk runs alone too: it creates the key that the guard of the others requires.
		if !repeatable || guard == nil {
			group.Wait()
		}
		// Renaming the staging key to itself fails if it has disappeared, so a collection that lacks its earlier
		// chunks is never published.
		guard = [][]any{{"RENAME", name, name}}
	}
	group.Wait()
	return context.Cause(failure)
}

// unordered are the commands that may add elements to a collection in any order, and more than once.
var unordered = map[any]bool{"HSET": true, "SADD": true, "ZADD": true, "BF.LOADCHUNK": true}

// publication returns the commands that turn the complete staging key into the real key: they replace its temporary
// time to live by the value's expiry, and rename it.
func (p *Replacement) publication(name string) [][]any {
	expiry, rename := []any{"PERSIST", name}, "RENAME"
	if p.Expires != 0 {
		expiry = []any{"PEXPIREAT", name, p.Expires}
	}
	if p.KeepExisting {
		rename = "RENAMENX"
	}
	// If the rename is refused, the staging key must not stay behind without its short time to live.
	return [][]any{expiry, {rename, name, p.Key}, {"DEL", name}}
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
