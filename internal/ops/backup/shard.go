package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// Head is the header of one shard in a backup: which shard follows, and from when its state is.
type Head struct {
	Format int            `json:"format"`
	Shard  katakv.ShardID `json:"shard"`
	Slots  slot.Range     `json:"slots"`
	// Index is the last entry of the shard's log that the state includes, and Time when the view was taken.
	Index katakv.Index `json:"index"`
	Time  time.Time    `json:"time"`
}

// Counts sums up the records of a shard, or of a whole backup.
type Counts struct {
	Records int64 `json:"records"`
	// Bytes is the size of all keys and values, LargestValue that of the largest value. Each chunk of a collection
	// counts as a value.
	Bytes        int64 `json:"bytes"`
	LargestValue int   `json:"largestValue"`
	// Databases counts the records of each database. 16 stands for the database 0 that only the plain port has: see
	// [placement.DatabaseSingle].
	Databases map[uint8]int64 `json:"databases,omitempty"`
}

// count adds a record. The chunks of a collection count as one record, with the last chunk.
func (c *Counts) count(r *Record) {
	if c.Databases == nil {
		c.Databases = make(map[uint8]int64)
	}
	if r.Ends {
		c.Records++
		c.Databases[r.Database]++
	}
	c.Bytes += int64(len(r.Key) + len(r.Value))
	c.LargestValue = max(c.LargestValue, len(r.Value))
}

// add adds the counts of one shard to the total.
func (c *Counts) add(more *Counts) {
	if c.Databases == nil {
		c.Databases = make(map[uint8]int64)
	}
	c.Records += more.Records
	c.Bytes += more.Bytes
	c.LargestValue = max(c.LargestValue, more.LargestValue)
	for database, n := range more.Databases {
		c.Databases[database] += n
	}
}

// equal compares all counts. A database without records is the same as one that is missing.
func (c *Counts) equal(other *Counts) bool {
	if c.Records != other.Records || c.Bytes != other.Bytes || c.LargestValue != other.LargestValue {
		return false
	}
	for database := range uint8(slot.Single + 1) {
		if c.Databases[database] != other.Databases[database] {
			return false
		}
	}
	return true
}

// checkCoverage returns an error unless the shards cover every slot exactly once.
func checkCoverage(heads []Head) error {
	sorted := slices.Clone(heads)
	slices.SortFunc(sorted, func(a, b Head) int { return int(a.Slots.First) - int(b.Slots.First) })
	next := 0
	for _, h := range sorted {
		if !h.Slots.Valid() {
			return fmt.Errorf("%v has slots that do not exist: %v", h.Shard, h.Slots)
		}
		if int(h.Slots.First) != next {
			return fmt.Errorf("the slots before %d, where %v begins, are duplicated or missing", h.Slots.First,
				h.Shard)
		}
		next = int(h.Slots.Last) + 1
	}
	if next != katakv.SlotCount {
		return fmt.Errorf("the slots from %d on are missing", next)
	}
	return nil
}

// Send passes the state of shards in a view of the engine to emit, frame by frame. emit may keep the frames.
func Send(view engine.Reader, shards []katakv.ShardID, now time.Time, emit func(frame []byte) error) error {
	return SendSome(view, shards, now, nil, emit)
}

// SendSome writes shards from one engine snapshot as a backup stream, frame by frame, to emit: a frame that lists the
// shards, and then the frames of each. It includes only the keys for which keep returns true; nil keeps all.
func SendSome(
	view engine.Reader, shards []katakv.ShardID, now time.Time, keep func(database uint8, key []byte) bool,
	emit func(frame []byte) error,
) error {
	views := make([]ShardView, len(shards))
	for i, shard := range shards {
		views[i] = ShardView{Shard: shard, View: view}
	}
	s, err := newSending(views, now, emit)
	if err == nil {
		err = s.sendJSON(kindView, s.heads)
	}
	if err != nil {
		return err
	}
	return s.sendShards(keep)
}

// sending is the stream of a node that is being written. metas and heads have one element for each view.
type sending struct {
	views []ShardView
	metas []layout.Meta
	heads []Head
	emit  func(frame []byte) error
}

// newSending prepares a node's backup stream. It reads each shard's metadata from its engine snapshot, and builds the
// shard's header (head): its slots, its applied index, and the format.
func newSending(views []ShardView, now time.Time, emit func(frame []byte) error) (*sending, error) {
	s := &sending{views: views, metas: make([]layout.Meta, len(views)), heads: make([]Head, len(views)), emit: emit}
	for i, v := range views {
		meta, err := layout.ReadMeta(v.View, v.Shard)
		if err != nil {
			return nil, err
		}
		head := Head{Format: Format, Shard: v.Shard, Slots: *meta.Slots, Index: meta.Applied, Time: now}
		s.metas[i], s.heads[i] = meta, head
	}
	return s, nil
}

func (s *sending) sendJSON(kind byte, body any) error {
	frame, err := jsonFrame(kind, body)
	if err != nil {
		return err
	}
	return s.emit(frame)
}

// sendShards emits the backup frames of all shards of a node's stream, one shard after the other, each from its engine
// snapshot. keep, unless nil, filters the keys.
func (s *sending) sendShards(keep func(database uint8, key []byte) bool) error {
	for i, v := range s.views {
		if err := sendShard(v.View, &s.metas[i], &s.heads[i], keep, s.emit); err != nil {
			return err
		}
	}
	return nil
}

// sendShard emits the backup frames of one shard: its header (head), its records in frames of about frameBytes, and an
// end frame with the counts, by which the receiver checks that nothing is missing. keep, unless nil, filters the keys.
func sendShard(
	view engine.Reader, meta *layout.Meta, head *Head, keep func(database uint8, key []byte) bool,
	emit func(frame []byte) error,
) error {
	frame, err := jsonFrame(kindHead, head)
	if err != nil {
		return err
	}
	if err := emit(frame); err != nil {
		return err
	}
	counts := Counts{}
	for records, more := logical.NewExport(view, meta), true; more; {
		// The last record overshoots frameBytes. The spare eighth usually holds it without a reallocation.
		frame = beginFrame(make([]byte, 0, frameBytes+frameBytes/8), kindRecords)
		empty := len(frame)
		more, err = records.Next(func(r *logical.Exported) bool {
			if keep != nil && !keep(r.Database, r.Key) {
				return true
			}
			counts.count(r)
			frame = appendRecord(frame, r)
			return len(frame) < frameBytes
		})
		if err == nil && len(frame) > empty {
			err = emit(endFrame(frame))
		}
		if err != nil {
			return fmt.Errorf("%v: %w", head.Shard, err)
		}
	}
	if frame, err = jsonFrame(kindEnd, counts); err != nil {
		return err
	}
	return emit(frame)
}
