package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

const (
	// CopyChunkBytes is the most that a new chunk of a copy has, uncompressed: large enough that a request's round trip
	// costs little, and small enough for a restore in a small container. Readers accept [MaxBodyBytes].
	CopyChunkBytes = 8 << 20

	// copyPieceBytes is how much of a chunk is passed on at a time, because the installer copies what it gets.
	copyPieceBytes = 256 << 10

	doneName = "done"
)

// Copy describes a base copy: an archived snapshot of a whole shard, after the change at Index. It is stored as JSON in
// the copy's object "done".
type Copy struct {
	Shard katakv.ShardID `json:"shard"`
	Index katakv.Index   `json:"index"`
	Slots slot.Range     `json:"slots"`
	// Timeline is that of Index.
	Timeline katakv.TimelineID `json:"timeline,omitempty,string"`
	// Time is when the copy began, by the clock of the node that made it.
	Time time.Time `json:"time"`
	// Chunks is the number of objects that hold the stream, Bytes the length of the stream.
	Chunks int   `json:"parts"`
	Bytes  int64 `json:"bytes"`
	// Size is that of all these objects.
	Size int64 `json:"size"`
	// Digest is the checksum of what clients can see in the shard, to which changes replayed up to Index must lead.
	Digest uint64 `json:"digest"`
}

func copiesFolder(shard katakv.ShardID) string { return fmt.Sprintf("shard-%d/copy/", uint64(shard)) }

func (c *Copy) folder() string {
	return copiesFolder(c.Shard) + withTimeline(formatIndex(c.Index), c.Timeline) + "/"
}

func (c *Copy) chunkName(chunk int) string { return fmt.Sprintf("%s%06d", c.folder(), chunk) }

// parseDone reads the name of a complete copy's last object, without the folder of the shard's copies. The result has
// only what the name says.
func parseDone(shard katakv.ShardID, name string) (c Copy, ok bool) {
	folder, file, _ := strings.Cut(name, "/")
	folder, timeline, ok := cutTimeline(folder)
	index, valid := parseIndex(folder)
	return Copy{Shard: shard, Index: index, Timeline: timeline}, ok && valid && file == doneName
}

// WriteCopyChunk stores the next chunk of a copy's stream, and counts it in c. A chunk has at most [CopyChunkBytes].
func (a *Archive) WriteCopyChunk(ctx context.Context, c *Copy, data []byte) error {
	size, err := a.put(ctx, c.chunkName(c.Chunks), data)
	if err == nil {
		c.Chunks, c.Bytes, c.Size = c.Chunks+1, c.Bytes+int64(len(data)), c.Size+int64(size)
	}
	return err
}

// FinishCopy marks a shard's base copy as complete by storing its description in the object "done". Call it after all
// chunks are stored: restores ignore a copy without that object.
func (a *Archive) FinishCopy(ctx context.Context, c *Copy) error {
	body, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encode a copy: %w", err)
	}
	_, err = a.put(ctx, c.folder()+doneName, body)
	return err
}

// Copies returns the log indexes of a shard's complete base copies (archived snapshots), in ascending order. It skips
// copies without a "done" object, and those on timelines outside this view of the archive.
func (a *Archive) Copies(ctx context.Context, shard katakv.ShardID) ([]katakv.Index, error) {
	var found []katakv.Index
	err := a.list(ctx, copiesFolder(shard), "", func(name string, _ int64) bool {
		if c, ok := parseDone(shard, name); ok && a.inView(shard, c.Index, c.Timeline) {
			found = append(found, c.Index)
		}
		return true
	})
	return found, err
}

// Copy returns the description of a shard's complete base copy at a log index.
func (a *Archive) Copy(ctx context.Context, shard katakv.ShardID, index katakv.Index) (*Copy, error) {
	return a.describe(ctx, &Copy{Shard: shard, Index: index, Timeline: a.timelineAt(shard, index)})
}

// describe reads the description of a base copy from its "done" object, and checks that it is valid and belongs to that
// copy. named needs only the shard, index and timeline, which form the object's name.
func (a *Archive) describe(ctx context.Context, named *Copy) (*Copy, error) {
	name := named.folder() + doneName
	body, err := a.get(ctx, name)
	if err != nil {
		return nil, err
	}
	c := &Copy{}
	if err := json.Unmarshal(body, c); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if c.folder() != named.folder() || !c.Slots.Valid() || c.Chunks < 1 {
		return nil, fmt.Errorf("%s: not a base copy of %v", name, named.Shard)
	}
	return c, nil
}

// ReadCopy downloads a shard's base copy and passes its snapshot stream to add, in pieces. It stops at the first
// error, and fails if the total length differs from the copy's description.
func (a *Archive) ReadCopy(ctx context.Context, c *Copy, add func(data []byte) error) error {
	size := int64(0)
	for chunk := range c.Chunks {
		data, err := a.get(ctx, c.chunkName(chunk))
		if err != nil {
			return err
		}
		size += int64(len(data))
		for piece := range slices.Chunk(data, copyPieceBytes) {
			err = add(piece)
			if err != nil {
				return err
			}
		}
	}
	if size != c.Bytes {
		return fmt.Errorf("the copy of %v at %d has %d bytes instead of %d", c.Shard, c.Index, size, c.Bytes)
	}
	return nil
}
