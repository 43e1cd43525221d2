package standby

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// SendCopy emits a base copy of the shard that starts at the request's slot. open returns that shard, and an engine
// snapshot that has all its acknowledged writes. Report an error to the standby with [FailureMessage].
func SendCopy(
	source Source, request *Request, open func() (katakv.ShardID, engine.Snapshot, error), emit func(*Message) error,
) error {
	if err := checkRequest(source, request); err != nil {
		return err
	}
	shard, view, err := open()
	if err != nil {
		return err
	}
	defer func() { _ = view.Close() }() // it was only read
	cursor, err := cursorOf(view, shard, request.Slot)
	if err != nil {
		return err
	}
	c := copier{batch: newBatch(source, request, emit)}
	// This step is a batch of its own, so that it is applied by an earlier log entry than the keys.
	c.add(internode.StandbyStep{Kind: internode.StandbyBeginCopy, Slots: cursor.Slots})
	if err := c.send(nil); err != nil {
		return err
	}
	// The standby overwrites its keys with these, and at StandbyEndCopy deletes those that were not written since
	// StandbyBeginCopy. So its old keys stay readable during the copy.
	if err := c.copy(view, cursor.Slots); err != nil {
		return err
	}
	c.add(internode.StandbyStep{Kind: internode.StandbyEndCopy, Slots: cursor.Slots, Data: []byte{c.lastDatabase()}})
	c.message.Last = true
	return c.send(request.Cursors.with(cursor))
}

// cursorOf returns the cursor from which a standby reads a shard's change log after a base copy of an engine snapshot,
// view. It fails, and the standby retries, if the shard does not start at the slot first or keeps no change log yet.
func cursorOf(view engine.Reader, shard katakv.ShardID, first katakv.Slot) (Cursor, error) {
	meta, err := layout.ReadMeta(view, shard)
	if err != nil {
		return Cursor{}, err
	}
	timelines, err := history.ReadTimelines(view, shard, meta.Applied)
	if err != nil {
		return Cursor{}, err
	}
	timeline, _, _ := timelines.At(meta.Applied)
	switch {
	case meta.Slots == nil || meta.Slots.First != first:
		return Cursor{}, fmt.Errorf("the primary's %v is being split", shard)
	case !meta.History.On() || timeline == 0:
		return Cursor{}, fmt.Errorf("the primary's %v is about to start its history", shard)
	}
	return Cursor{Shard: shard, Next: meta.Applied + 1, Timeline: timeline, Slots: *meta.Slots}, nil
}

// copier converts a snapshot. A value that takes several patches is assembled under a staging key and then renamed, so
// that readers of the standby find the key's old value or its new one.
type copier struct {
	batch
	// held is the latest patch. The next one shows whether it completes its value.
	held *patch.Patch
	// staging is the key under which the value of held is being assembled, or nil.
	staging []byte
}

// copy converts all keys of some slots in an engine snapshot to key patches for the standby's base copy, and sends each
// full batch. Every patch is held back until the next one is known: an update means that the same large value
// continues.
func (c *copier) copy(view engine.Reader, slots slot.Range) error {
	for from := []byte{}; from != nil; {
		patches, next, err := logical.CopyPatches(view, slots, from, pageBytes)
		if err != nil {
			return err
		}
		for i := range patches {
			c.addHeld(patches[i].Kind == patch.KindUpdate)
			c.held = &patches[i]
		}
		if from = next; c.full() {
			if err := c.send(nil); err != nil {
				return err
			}
		}
	}
	c.addHeld(false)
	return nil
}

// addHeld adds the patch that was held back to the batch of a base copy. continued says that more patches of the same
// value follow. Such a value is assembled under a hidden staging key and renamed with its last patch, so that readers
// of the standby never see a part of it.
func (c *copier) addHeld(continued bool) {
	if c.held == nil {
		return
	}
	p, key := *c.held, c.held.Key
	if continued && c.staging == nil {
		c.staging = stagingKey(c.message.Cluster, p.DB, p.Slot())
	}
	if c.staging != nil {
		p.Key = c.staging
	}
	if continued {
		p.ExpireAt = 1 // if the copy is abandoned by a promotion, the staging key expires
	}
	if c.addPatch(&p, false); c.staging != nil && !continued {
		rename := []patch.Rename{{From: c.staging, To: key}}
		c.addPatch(&patch.Patch{Kind: patch.KindRename, DB: p.DB, Key: key, Renames: rename}, true)
		c.staging = nil
	}
}

// stagingKey returns the hidden key under which a base copy assembles a large value before renaming it. The key must be
// in the same slot s as the final key, so stagingKey tries numbers as hash tags until one hashes to s. The cluster id
// keeps the key apart from those that the primary itself may use, as the standby of another cluster.
func stagingKey(primary katakv.ClusterID, database uint8, s katakv.Slot) []byte {
	var tag []byte
	for n := int64(0); ; n++ {
		if tag = strconv.AppendInt(tag[:0], n, 10); slot.In(database, tag) == s {
			return bytes.Join([][]byte{[]byte(command.StagingPrefix + "{"), tag, []byte("}" + primary.String())}, nil)
		}
	}
}
