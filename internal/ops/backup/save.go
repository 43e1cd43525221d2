package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// maxAttempts is how often a backup is started. Splits, leader changes and the loss of a node disturb it only
	// briefly.
	maxAttempts = 5
	// syncBytes is how much is written between two syncs. With more, a node that uses the same disk would wait long for
	// its log.
	syncBytes = 4 << 20
	// attemptPause is the pause after the first attempt. The second is twice as long, and so on.
	attemptPause = time.Second
)

// Cluster is what a backup needs to know about a cluster.
type Cluster struct {
	ID           string
	Epoch        katakv.Epoch
	FeatureLevel katakv.FeatureLevel
	Settings     placement.Settings
	// Leaders has the shards that each node leads, by the node's HTTP address.
	Leaders map[string][]katakv.ShardID
	// Addresses are the HTTP addresses of all nodes that accept requests.
	Addresses []string
}

// checkLevel refuses a cluster that an older release runs. Its nodes may lack snapshots, and misread today's format.
func (c *Cluster) checkLevel() error {
	if c.FeatureLevel >= katakv.MinFeatureLevel {
		return nil
	}
	return fmt.Errorf("the cluster is at feature level %d, and this program needs %d: use the release of the nodes, "+
		"or upgrade them", c.FeatureLevel, katakv.MinFeatureLevel)
}

// Source is the cluster to back up. It must be a [SnapshotSource] or a [ViewSource].
type Source interface {
	// Look describes the cluster as it is now.
	Look(ctx context.Context) (*Cluster, error)
	// Extras returns users and scripts. What it may not read is in LeftOut.
	Extras(ctx context.Context) (*Extras, error)
}

// ErrNoLeader is wrapped by the error of [Source.Look] while a shard elects a leader.
var ErrNoLeader = errors.New("has no leader")

// FinalError is an error that another attempt would not avoid.
type FinalError struct{ Err error }

// Error returns the text of the cause.
func (e *FinalError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *FinalError) Unwrap() error { return e.Err }

func final(err error) error {
	if err == nil {
		return nil
	}
	return &FinalError{err}
}

// SaveOptions configures [Save]. All fields may be zero.
type SaveOptions struct {
	// Release is the program's release, for the manifest.
	Release string
	// OnProgress is called after each frame, OnRetry before each new attempt.
	OnProgress func(Counts)
	OnRetry    func(cause error)
}

// Save writes a backup of a cluster into a directory, which it creates if necessary and locks. It replaces an
// interrupted backup there. After a transient failure, such as a split or a leader change, it starts over, up to
// maxAttempts times.
func Save(ctx context.Context, dir string, source Source, options SaveOptions) (*Manifest, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the backup directory: %w", err)
	}
	unlock, err := Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	// Fail at once for a wrong address or password, where retries would not help. An election is worth retrying.
	if _, err := source.Look(ctx); err != nil && !errors.Is(err, ErrNoLeader) {
		return nil, err
	}
	var m *Manifest
	err = retry(ctx, options.OnRetry, func() (err error) {
		if err := clearUnfinished(dir); err != nil {
			return final(err)
		}
		m, err = save(ctx, dir, source, &options)
		return err
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// clearUnfinished removes the files of an interrupted backup. It returns an error if the directory holds anything else.
func clearUnfinished(dir string) error {
	found, err := readContent(dir)
	switch {
	case err != nil:
		return err
	case found.manifest:
		return fmt.Errorf("%s already holds a complete backup: use a new directory", dir)
	case found.foreign != "":
		return fmt.Errorf("%s is not empty, it holds %s: use a new directory", dir, found.foreign)
	}
	for _, name := range found.files {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("remove what an interrupted backup has left: %w", err)
		}
	}
	return nil
}

// attempt is one attempt to write the backup.
type attempt struct {
	dir     string
	options *SaveOptions

	mu       sync.Mutex
	manifest *Manifest
}

// save makes one attempt at a backup: it opens the streams of all nodes, writes one file for each shard, and then the
// manifest.
func save(ctx context.Context, dir string, source Source, options *SaveOptions) (*Manifest, error) {
	began := clock.Wall()
	cluster, err := source.Look(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := openStreams(ctx, source, cluster)
	if err != nil {
		return nil, err
	}
	defer nodes.close()
	s := &attempt{dir: dir, options: options, manifest: &Manifest{
		Format: Format, Release: options.Release, Cluster: cluster.ID, Epoch: cluster.Epoch,
		FeatureLevel: cluster.FeatureLevel, Settings: cluster.Settings.Portable(), From: began, To: clock.Wall(),
		Consistent: nodes.consistent,
	}}
	extras, err := source.Extras(ctx)
	if err != nil {
		return nil, fmt.Errorf("read users and scripts: %w", err)
	}
	// Functions and index definitions come from the snapshot if there is one, so that they match the keys.
	if s.manifest.Extras = *extras; nodes.consistent {
		s.manifest.Functions, s.manifest.Indexes = nodes.functions.Functions, nodes.functions.Indexes
		s.manifest.LeftOut = slices.Concat(extras.LeftOut, nodes.functions.LeftOut)
	}
	if err := nodes.eachShard("copy", s.receiveShard); err != nil {
		return nil, err
	}
	return s.manifest, s.finish()
}

// receiveShard copies the frames of one shard from a node's stream to a new backup file, validates them, and adds the
// file with its SHA-256 to the manifest. It syncs every syncBytes, because one large sync would stall the log of a node
// on the same disk. Errors of the local file are marked final, so that only failures of the stream are retried.
func (s *attempt) receiveShard(in io.Reader, head *Head, buffer []byte) error {
	entry := File{Name: fmt.Sprintf("shard-%d%s", uint64(head.Shard), shardSuffix), Head: *head}
	file, err := os.OpenFile(filepath.Join(s.dir, entry.Name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return final(err)
	}
	sum := sha256.New()
	check, unsynced := checker{head: head}, 0
	for !check.ended && err == nil {
		var frame Frame
		if frame, err = ReadFrame(in, buffer); err != nil {
			err = unexpectedEnd(err)
			break
		}
		before := check.counts
		if err = check.add(frame); err != nil {
			break
		}
		_, _ = sum.Write(frame) // a hash never returns an error
		if _, err = file.Write(frame); err != nil {
			err = final(err)
			break
		}
		entry.Size += int64(len(frame))
		if unsynced += len(frame); unsynced >= syncBytes {
			err, unsynced = final(file.Sync()), 0
		}
		s.addProgress(check.counts.Records-before.Records, check.counts.Bytes-before.Bytes)
	}
	if err == nil {
		err = final(file.Sync())
	}
	if err = errors.Join(err, final(file.Close())); err != nil {
		return err
	}
	entry.Counts, entry.SHA256 = check.counts, hex.EncodeToString(sum.Sum(nil))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manifest.Files = append(s.manifest.Files, entry)
	return nil
}

// addProgress adds the keys and bytes of a received frame to the backup's running totals, and reports these to the
// user. The streams of all nodes call it concurrently.
func (s *attempt) addProgress(records, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manifest.Records += records
	s.manifest.Bytes += bytes
	if s.options.OnProgress != nil {
		s.options.OnProgress(s.manifest.Counts)
	}
}

// finish writes the manifest, which makes the directory a complete backup. It syncs the directory first, so that a
// crash cannot leave a manifest without its files.
func (s *attempt) finish() error {
	m := s.manifest
	slices.SortFunc(m.Files, func(a, b File) int { return int(a.Slots.First) - int(b.Slots.First) })
	// The running totals were only for progress reports, and lack the counts by database.
	m.Counts = Counts{}
	for i := range m.Files {
		m.add(&m.Files[i].Counts)
	}
	m.Done = clock.Wall()
	data, err := m.encode()
	if err == nil {
		err = disk.SyncDir(s.dir)
	}
	if err == nil {
		err = replaceFile(filepath.Join(s.dir, manifestName), data)
	}
	if err != nil {
		return final(fmt.Errorf("write the manifest: %w", err))
	}
	return nil
}

// checker checks the frames of one shard, one after the other, and counts their records.
type checker struct {
	head   *Head
	begun  bool
	ended  bool
	counts Counts
}

// add validates the next frame of one shard's backup. The first frame must be the header (head) of the expected shard.
// Frames of records follow, and are counted. The end frame states the sender's counts, which must match: that detects
// lost frames, which the checksums of single frames cannot.
func (c *checker) add(frame Frame) error {
	switch {
	case c.ended:
		return errors.New("unexpected data after the end frame")
	case !c.begun:
		var head Head
		if err := frame.decode(kindHead, &head); err != nil {
			return err
		}
		if head.Shard != c.head.Shard || head.Slots != c.head.Slots || head.Index != c.head.Index {
			return fmt.Errorf("it holds %v at index %d, slots %v, and not %v at index %d", head.Shard, head.Index,
				head.Slots, c.head.Shard, c.head.Index)
		}
		c.begun = true
		return nil
	case frame.kind() == kindRecords:
		return frame.Records(func(r Record) { c.counts.count(&r) })
	}
	var stated Counts
	if err := frame.decode(kindEnd, &stated); err != nil {
		return err
	}
	if !stated.equal(&c.counts) {
		return fmt.Errorf("it holds %d records of %d bytes, and not %d of %d", c.counts.Records, c.counts.Bytes,
			stated.Records, stated.Bytes)
	}
	c.ended = true
	return nil
}
