package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// SnapshotSource is a [Source] that can take consistent snapshots: a running cluster.
type SnapshotSource interface {
	Source
	// TakeSnapshot makes the nodes pin a consistent snapshot of all shards.
	TakeSnapshot(ctx context.Context) (*Snapshot, error)
	// OpenSnapshot requests the shards that a node has pinned, as [SendSnapshot] writes them. The stream ends with ctx.
	// nodes is how many nodes send at the same time.
	OpenSnapshot(
		ctx context.Context, address string, id internode.SnapshotID, shards []katakv.ShardID, nodes int,
	) (io.ReadCloser, error)
}

// streams are the open streams of all nodes. Together they have every slot exactly once.
type streams struct {
	all    []*stream
	cancel context.CancelFunc
	// consistent is set if they are one snapshot. Then functions are the function libraries of that snapshot.
	consistent bool
	functions  Extras
}

// stream is the stream of one node.
type stream struct {
	address   string
	shards    []katakv.ShardID
	in        io.ReadCloser
	heads     []Head
	functions Extras
}

// retry calls attempt until it succeeds, fails with a [FinalError], or has failed maxAttempts times.
func retry(ctx context.Context, onRetry func(error), attempt func() error) error {
	for n := 1; ; n++ {
		err := attempt()
		if _, permanent := errors.AsType[*FinalError](err); err == nil || permanent || ctx.Err() != nil ||
			n == maxAttempts {
			return err
		}
		if onRetry != nil {
			onRetry(err)
		}
		if !clock.SleepUnless(ctx.Done(), time.Duration(n)*attemptPause) {
			return ctx.Err()
		}
	}
}

// openStreams opens one backup stream from each node that leads shards. They come from a consistent snapshot if the
// source can take one, and otherwise from each node's own engine snapshot. It fails unless the announced shards cover
// every slot exactly once, which a concurrent split can prevent. The caller must close the streams.
func openStreams(ctx context.Context, source Source, cluster *Cluster) (*streams, error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &streams{cancel: cancel}
	var err error
	switch source := source.(type) {
	case SnapshotSource:
		err = final(cluster.checkLevel())
		if err == nil {
			err = s.openSnapshot(ctx, source)
		}
	case ViewSource:
		err = s.openViews(ctx, source, cluster)
	default:
		err = final(fmt.Errorf("a source of type %T sends no shards", source))
	}
	if err == nil {
		err = s.checkCoverage()
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// openSnapshot makes the cluster pin a consistent snapshot of all shards, and opens a backup stream from each node that
// holds a pin. It reads only the start of each stream: the list of shards, and the function libraries and index
// definitions, which only the node of their shard has.
func (s *streams) openSnapshot(ctx context.Context, source SnapshotSource) error {
	snapshot, err := source.TakeSnapshot(ctx)
	if err != nil {
		return err
	}
	// A pinned state exists only on the node that led the shard at the cut. It must be read there even if the leader
	// has changed since: any other replica would send a state from another instant.
	byAddress, indexes := make(map[string]*stream), make(map[katakv.ShardID]katakv.Index)
	for _, p := range snapshot.Shards {
		if byAddress[p.Address] == nil {
			byAddress[p.Address] = &stream{address: p.Address}
			s.all = append(s.all, byAddress[p.Address])
		}
		byAddress[p.Address].shards, indexes[p.Shard] = append(byAddress[p.Address].shards, p.Shard), p.Index
	}
	err = s.each(func(one *stream) (err error) {
		if one.in, err = source.OpenSnapshot(ctx, one.address, snapshot.ID, one.shards, len(s.all)); err != nil {
			return err
		}
		return one.readSnapshotHeads(indexes)
	})
	for _, one := range s.all {
		if one.functions.Functions != nil || one.functions.Indexes != nil || one.functions.LeftOut != nil {
			s.functions = one.functions
		}
	}
	s.consistent = true
	return err
}

// checkCoverage returns an error unless the shards that the nodes have announced cover every slot exactly once. A split
// while the streams were being opened can leave slots out of the backup, or duplicate them.
func (s *streams) checkCoverage() error {
	var heads []Head
	for _, one := range s.all {
		heads = append(heads, one.heads...)
	}
	if err := checkCoverage(heads); err != nil {
		return fmt.Errorf("shards were split meanwhile: %w", err)
	}
	return nil
}

// each calls do for all streams at the same time. The first failure cancels the others and is returned.
func (s *streams) each(do func(*stream) error) error {
	var group sync.WaitGroup
	var once sync.Once
	var failure error
	for _, one := range s.all {
		group.Go(func() {
			if err := do(one); err != nil {
				once.Do(func() { failure = fmt.Errorf("node at %s: %w", one.address, err) })
				s.cancel()
			}
		})
	}
	group.Wait()
	return failure
}

// eachShard calls receive for every shard in the order of its node's stream, with a buffer for frames. The streams are
// read in parallel. verb says in an error what receive does.
func (s *streams) eachShard(verb string, receive func(in io.Reader, head *Head, buffer []byte) error) error {
	return s.each(func(one *stream) error {
		buffer := make([]byte, 2*frameBytes)
		for i := range one.heads {
			if err := receive(one.in, &one.heads[i], buffer); err != nil {
				return fmt.Errorf("%s %v: %w", verb, one.heads[i].Shard, err)
			}
		}
		return nil
	})
}

// close closes the backup streams that were opened to the nodes, and cancels the context of their requests.
func (s *streams) close() {
	for _, one := range s.all {
		if one.in != nil {
			_ = one.in.Close() // either everything was read, or the attempt has failed anyway
		}
	}
	s.cancel()
}

// readJSON reads the next frame, which must be of that kind, and decodes it.
func (one *stream) readJSON(kind byte, into any) error {
	frame, err := ReadFrame(one.in, nil)
	if err != nil {
		return unexpectedEnd(err)
	}
	return frame.decode(kind, into)
}

// readHeads reads the first frame of a node's backup stream: the headers (heads) of the shards that follow. A format
// that is too new for this release is a final error, which is not retried.
func (one *stream) readHeads() error {
	if err := one.readJSON(kindView, &one.heads); err != nil {
		return fmt.Errorf("read the list of shards: %w", err)
	}
	for _, h := range one.heads {
		if h.Format > Format {
			return final(fmt.Errorf("it sends format %d, and this release knows %d: use the release of the nodes",
				h.Format, Format))
		}
	}
	return nil
}

// readSnapshotHeads reads the start of a node's stream of a consistent snapshot: the headers (heads) of its shards, and
// the function libraries. Each shard must be at its log index in indexes, where the snapshot was confirmed. At any
// other index, the backup would not be consistent.
func (one *stream) readSnapshotHeads(indexes map[katakv.ShardID]katakv.Index) error {
	if err := one.readHeads(); err != nil {
		return err
	}
	for _, h := range one.heads {
		if h.Index != indexes[h.Shard] { // a late request of an earlier attempt has replaced the pin
			return fmt.Errorf("it has %v at index %d, but the snapshot is at %d", h.Shard, h.Index, indexes[h.Shard])
		}
	}
	if err := one.readJSON(kindFunctions, &one.functions); err != nil {
		return fmt.Errorf("read the function libraries: %w", err)
	}
	return nil
}

// unexpectedEnd replaces io.EOF, where it comes too early, by errTruncated.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return errTruncated
	}
	return err
}
