package standby

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv"
)

// ownStream is a stream that a cluster fills with its own changes. A standby applies no patches to such a key, so its
// value differs between the two clusters.
type ownStream struct {
	Database uint8  `json:"database"`
	Key      []byte `json:"key"`
}

func (s ownStream) equal(other ownStream) bool {
	return s.Database == other.Database && bytes.Equal(s.Key, other.Key)
}

func ownStreams(m *placement.Map) (streams []ownStream) {
	for _, s := range kv.FeedStreams(m) {
		streams = append(streams, ownStream{s.Database, s.Key})
	}
	return streams
}

// trackStreams records which keys are the standby's own CDC streams. Replication skips those keys, so their values
// differ from the primary's. Once a key is no longer such a stream, the primary's patches would be applied to the wrong
// value, so trackStreams schedules a new base copy of its shard.
func (a *Applier) trackStreams() error {
	s, own := &a.state, ownStreams(a.cluster.Map())
	if slices.EqualFunc(s.Streams, own, ownStream.equal) {
		return nil
	}
	for _, old := range s.Streams {
		if !slices.ContainsFunc(own, old.equal) {
			at := slot.In(old.Database, old.Key)
			s.Cursors = s.Cursors.markLost(func(c Cursor) bool { return c.Slots.Contains(at) })
		}
	}
	s.Streams = own
	return s.store(a.cluster)
}
