package feed

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// storeInterval is how often a stream that gets no entries stores how far its source was read. A node that takes over
// continues there, as long as the shards keep their changes.
const storeInterval = 10 * time.Second

// Reasons for an entry that says that changes may be missing before it.
const (
	gapNew       = "the stream is new"
	gapHistory   = "the changes before were not kept for long enough: see the setting history-bytes"
	gapCluster   = "the cluster was recovered, or the stream comes from another one"
	gapAbandoned = "the cluster was rolled back: changes before this entry may have been undone"
)

// Stream adds the changes of all shards to a Redis stream.
type Stream struct {
	// OnTrimmed, unless nil, is called when changes were trimmed before the stream has read them.
	OnTrimmed func()

	definition cdc.FeedStream
	// own are all CDC streams that the cluster fills. Their changes are not delivered: a stream would feed itself.
	own    []cdc.FeedStream
	reader Reader
	// rest are the pages that are not in the stream yet. more is set if the shards have further changes.
	rest []Page
	more bool
	// begun is the transaction in which the last batch ended, at the reader's position.
	begun begun
	// stored is the position that the stream itself has, if known is set. The reader may be further.
	stored   string
	known    bool
	storedAt time.Duration
	kept     session.Position // that is in stored
}

// begun is a transaction that was too large for one batch: its shard, and how many of its changes are in the stream.
type begun struct {
	shard     katakv.ShardID
	delivered int
}

// NewStream returns the writer of one of the streams that the cluster fills.
func NewStream(definition *cdc.FeedStream, all []cdc.FeedStream) *Stream {
	return &Stream{definition: *definition, own: all, reader: Reader{Query: definition.Query}}
}

// Step appends the next batch of the cluster's changes to the CDC stream, together with the feed position after them.
// more is set if further changes are available already. The first call, and the one after an error, resumes at the
// position that the stream stores. If changes are no longer retained or were rolled back, Step appends a gap entry, and
// continues from the present.
func (s *Stream) Step(c Cluster, m *placement.Map, now time.Duration) (more bool, err error) {
	if !s.known {
		// An empty append writes nothing, and returns the stored position.
		position, _, err := s.append(c, &cdc.FeedAppend{})
		if err != nil {
			return false, err
		}
		if reason := s.resume(position, m.Cluster); reason != "" {
			return true, s.restartWithGap(c, m, now, reason)
		}
		s.reader.Checked = now
	}
	if len(s.rest) == 0 {
		s.more, err = s.reader.Read(c, m, now)
		if errors.Is(err, ErrGone) {
			if s.OnTrimmed != nil {
				s.OnTrimmed()
			}
			return true, s.restartWithGap(c, m, now, gapHistory)
		}
		if errors.Is(err, ErrAbandoned) {
			return true, s.restartWithGap(c, m, now, gapAbandoned)
		}
		if err != nil { // a shard has not answered for long: the next step continues with the others
			s.known = false
			return false, err
		}
		s.rest = s.reader.Pages
	}
	b := batch{position: maps.Clone(s.reader.Position), begun: s.begun}
	if s.rest, err = s.fill(&b, s.rest, c); err != nil {
		s.known = false
		return false, err
	}
	// Without entries, the position is still stored now and then, so that a node that takes over does not start at
	// changes that are no longer retained.
	if len(b.entries) > 0 || now-s.storedAt >= storeInterval && s.ahead(b.position) {
		err = s.store(c, &b, m.Cluster, now)
	} else {
		s.reader.Position, s.begun = b.position, b.begun
	}
	return s.more || len(s.rest) > 0, err
}

// resume sets the reader to the feed position that the CDC stream stores. It returns "", or the reason for a gap entry
// if that is impossible. If the last batch ended within a transaction, stored has two more words: the shard, and how
// many of the transaction's changes are delivered.
func (s *Stream) resume(stored string, cluster katakv.ClusterID) (reason string) {
	s.stored, s.known = stored, true
	if stored == "" {
		return gapNew
	}
	words := strings.Fields(stored)
	position, of, ok := session.ParsePosition(words[0])
	if !ok || of != cluster {
		return gapCluster
	}
	// Pages that were read but not appended are dropped. kept is the stored position, against which the reader's
	// advance is measured to decide when to store it again.
	s.rest, s.begun, s.reader.Position, s.kept = nil, begun{}, position, maps.Clone(position)
	if len(words) == 3 {
		shard, _ := strconv.ParseUint(words[1], 10, 64)
		s.begun.shard = katakv.ShardID(shard)
		s.begun.delivered, _ = strconv.Atoi(words[2])
	}
	return ""
}

// restartWithGap restarts a CDC stream at the present, when it is new or cannot continue at its position. It appends a
// gap entry with the reason, which tells consumers that changes may be missing before it.
func (s *Stream) restartWithGap(c Cluster, m *placement.Map, now time.Duration, reason string) error {
	s.known = false // until the stream has the new position
	next := Reader{Query: s.definition.Query}
	if err := next.Begin(c, m); err != nil {
		return err
	}
	s.reader, s.rest, s.begun = next, nil, begun{}
	s.reader.Checked = now
	b := batch{position: next.Position}
	b.add("event", "gap", "reason", reason)
	return s.store(c, &b, m.Cluster, now)
}

// ahead reports whether a feed position has advanced enough to be worth storing without entries. Storing a position is
// itself a log entry, so an advance of one entry for each CDC stream does not count. Otherwise idle streams would keep
// each other writing forever.
func (s *Stream) ahead(position session.Position) bool {
	entries := 0
	for shard, place := range position {
		entries += int(place.Next - min(s.kept[shard].Next, place.Next))
	}
	return entries > len(s.own)
}

// store appends a batch to the CDC stream, atomically with the feed position after it. The append is a compare-and-set
// on the stored position, so each change is added once even if several nodes write the stream. If the append fails or
// loses that race, the next [Stream.Step] reloads the position from the stream.
func (s *Stream) store(c Cluster, b *batch, cluster katakv.ClusterID, now time.Duration) error {
	text := b.position.Text(cluster)
	if b.begun != (begun{}) {
		text += fmt.Sprintf(" %d %d", b.begun.shard, b.begun.delivered)
	}
	_, done, err := s.append(c, &cdc.FeedAppend{
		After: []byte(s.stored), Position: []byte(text), KeepBytes: s.definition.KeepBytes, Entries: b.entries,
	})
	if s.known = done; done {
		s.stored, s.storedAt, s.kept = text, now, maps.Clone(b.position)
		s.reader.Position, s.begun = b.position, b.begun
	}
	return err
}

// append executes a conditional append on the CDC stream's key. It returns the feed position that the stream stores,
// and whether the append took effect. After an error reply the outcome may be unknown, so the cached position is
// invalidated.
func (s *Stream) append(c Cluster, a *cdc.FeedAppend) (position string, done bool, err error) {
	a.Database, a.Key = s.definition.Database, s.definition.Key
	reply := &c.Ask([]command.Operation{a.Operation()}, katakv.Consistency{})[0].Reply
	if reply.Kind == command.ReplyError {
		s.known = false
		return "", false, reply.Err
	}
	at, done, err := cdc.DecodeFeedPosition(reply)
	return string(at), done, err
}
