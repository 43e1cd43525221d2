package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// headroomShare is the fraction of the adopted data, as a divisor, by which a raised limit exceeds it. Without any, the
// first write would be refused or evict a key.
const headroomShare = 4

// limitRecord is the file in which a start records Redis's maxmemory (Configured) and the limit that it has set
// (Applied). They differ if the limit was raised to fit the existing data.
type limitRecord struct {
	Configured int64 `json:"configured"`
	Applied    int64 `json:"applied"`
}

// applyMaxMemory sets the size limit that all databases share to wanted, Redis's maxmemory and eviction policy, at a
// start of `katakv redis-server`. It records the outcome in the data directory dir, for the next start.
//
// Sizes are not counted as in Redis, so data that fitted there may exceed the limit here. The first start therefore
// raises the limit above the data that it finds. Later starts keep the raised limit until maxmemory is changed. They
// also keep a limit that was raised while the node ran, if the data needs it: a restart alone evicts nothing.
func applyMaxMemory(
	ctx context.Context, n *node.Node, dir string, wanted placement.DatabaseLimit, logger *slog.Logger,
) error {
	m := n.Topology().Map
	path, stored := filepath.Join(dir, datadir.LimitRecordName), m.Settings.Limits[placement.AllDatabases]
	last, first, err := readLimitRecord(path)
	if err != nil {
		return err
	}
	next := limitRecord{Configured: wanted.MaxBytes, Applied: wanted.MaxBytes}
	switch {
	case wanted.MaxBytes == 0:
	case last == limitRecord{Configured: wanted.MaxBytes, Applied: stored.MaxBytes}:
		next = last
	case len(m.Nodes) == 1 && !m.Settings.Closed(): // only then does this node count every shard
		bytes, err := measureData(ctx, n, wanted.MaxBytes)
		switch {
		case err != nil:
			return err
		case bytes > wanted.MaxBytes && last.Configured == wanted.MaxBytes && stored.MaxBytes > wanted.MaxBytes:
			next.Applied = stored.MaxBytes // a promotion has raised it, or a user for a restore
		case bytes > wanted.MaxBytes && (first || last.Configured == wanted.MaxBytes && stored.MaxBytes == 0):
			// The data has not been under this limit before. Add headroom, and round up to whole MiB.
			next.Applied = (bytes+bytes/headroomShare)>>20<<20 + 1<<20
		case bytes > wanted.MaxBytes:
			logger.Warn("the data exceeds maxmemory, so keys are evicted or writes refused: raise it to avoid that",
				"dataBytes", bytes, "maxmemory", wanted.MaxBytes, "policy", wanted.Eviction)
		}
	}
	if next.Applied != next.Configured {
		logger.Warn(fmt.Sprintf("the existing data exceeded maxmemory, as KataKV counts it, "+
			"so the limit is raised to %s and no keys are evicted: set maxmemory to %d in the configuration, or run "+
			"CONFIG SET maxmemory %d to enforce the lower limit",
			bytesize.Format(next.Applied), next.Applied, next.Configured))
	}
	err = setSharedLimit(ctx, n, placement.DatabaseLimit{MaxBytes: next.Applied, Eviction: wanted.Eviction})
	if err != nil || !first && next == last || ctx.Err() != nil {
		return err
	}
	data, _ := json.Marshal(next) // two numbers always encode
	return disk.Replace(path, data, 0o644)
}

// readLimitRecord reads the file in which the previous start has recorded maxmemory and the limit that it applied.
// first is true if the file does not exist, which means that no start has applied maxmemory to this data.
func readLimitRecord(path string) (record limitRecord, first bool, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return record, true, nil
	}
	if err == nil && json.Unmarshal(data, &record) != nil { // a damaged file counts as none
		return limitRecord{}, true, nil
	}
	return record, false, err
}

// measureData returns the total size of all databases, for comparison with maxmemory at startup. Leaders count sizes
// only under a limit, so it sets the limit maxBytes without an eviction policy, and polls until all shards have
// reported. No client is connected yet whose writes that limit could reject. If ctx ends, it returns zero and no error.
func measureData(ctx context.Context, n *node.Node, maxBytes int64) (bytes int64, err error) {
	if err := setSharedLimit(ctx, n, placement.DatabaseLimit{MaxBytes: maxBytes}); err != nil {
		return 0, err
	}
	for counted := false; !counted; bytes, counted = n.SharedBytes() {
		select {
		case <-ctx.Done():
			return 0, nil
		case err := <-n.Failed():
			return 0, err
		case <-clock.After(leaderPollInterval):
		}
	}
	return bytes, nil
}

// setSharedLimit sets the size limit and eviction policy that all databases share, and retries until this node's
// cluster map shows them. It fails if the change is invalid or the node fails. If ctx ends first, it returns nil.
func setSharedLimit(ctx context.Context, n *node.Node, limit placement.DatabaseLimit) error {
	for ctx.Err() == nil && n.Topology().Map.Settings.Limits[placement.AllDatabases] != limit {
		change := placement.Combine(limit.Changes(placement.AllDatabases)...)
		// A dry run on the local map detects a change that no retry could make succeed.
		if _, err := n.Topology().Map.Apply(change); err != nil && !errors.Is(err, placement.ErrNoChange) {
			return fmt.Errorf("apply maxmemory: %w", err)
		}
		// Other errors are temporary, such as a timeout while the node replays a long log.
		err := n.Changes.Change(ctx, change)
		if coded, ok := errors.AsType[*katakv.Error](err); ok && coded.Code == katakv.CodeInvalid {
			return fmt.Errorf("apply maxmemory: %w", err)
		}
		select {
		case err := <-n.Failed():
			return err
		case <-clock.After(leaderPollInterval):
		}
	}
	return nil
}
