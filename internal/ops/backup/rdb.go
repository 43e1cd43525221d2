package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Exported describes an RDB file that [ExportRDB] has written.
type Exported struct {
	// Keys is the number of keys, and Bytes the size of their values in the file.
	Keys, Bytes int64
	// Time is when the snapshot was taken, by the nodes' clocks.
	Time time.Time
	// LeftOut says in one sentence each what is missing, and why.
	LeftOut []string
}

// ExportOptions configures [ExportRDB]. All fields may be zero.
type ExportOptions struct {
	// OnProgress is called after each frame, by one goroutine at a time. OnRetry is called before each new attempt.
	OnProgress func(Exported)
	OnRetry    func(cause error)
}

// ExportRDB replaces the content of file by a consistent snapshot of the cluster in Redis's RDB format. The file has
// the databases that clients of the plain port see, and the function libraries. One collection from each node is in
// memory at a time.
func ExportRDB(ctx context.Context, file *os.File, source SnapshotSource, options ExportOptions) (Exported, error) {
	var exported Exported
	err := retry(ctx, options.OnRetry, func() error {
		cluster, err := source.Look(ctx)
		if err != nil {
			return err
		}
		if cluster.FeatureLevel < feature.ConsistentSnapshots {
			return final(command.FeatureLevelError("a consistent snapshot", feature.ConsistentSnapshots,
				cluster.FeatureLevel))
		}
		nodes, err := openStreams(ctx, source, cluster)
		if err != nil {
			return err
		}
		defer nodes.close()
		e := &export{
			single:     cluster.Settings.PlainDatabase0.OrDefault() == placement.DatabaseSingle,
			onProgress: options.OnProgress,
		}
		err = e.write(file, nodes)
		exported = e.done
		return err
	})
	return exported, err
}

// export is one attempt to write an RDB file.
type export struct {
	// single is set if the plain port has a database 0 of its own.
	single     bool
	onProgress func(Exported)

	mu     sync.Mutex
	out    *rdb.Writer
	done   Exported
	hidden int64 // keys of the database 0 that the plain port does not see
}

// write writes the RDB file from the nodes' streams of one consistent snapshot: the function libraries, and then the
// keys of all nodes in parallel. It truncates the file first, since an earlier attempt may have written to it. Errors
// of the file are marked final, so that the export is not retried.
func (e *export) write(file *os.File, nodes *streams) error {
	buffer := bufio.NewWriterSize(file, frameBytes)
	_, err := file.Seek(0, io.SeekStart)
	if err == nil {
		err = file.Truncate(0)
	}
	if err == nil {
		e.out, err = rdb.NewWriter(buffer)
	}
	if err == nil && nodes.functions.Functions != nil {
		err = e.out.AddFunctions(nodes.functions.Functions)
	}
	if err != nil {
		return final(err)
	}
	if e.done.LeftOut = nodes.functions.LeftOut; nodes.functions.Indexes != nil {
		e.done.LeftOut = append(e.done.LeftOut, "search indexes: create them at the target with FT.CREATE")
	}
	for _, one := range nodes.all {
		for i := range one.heads {
			if taken := one.heads[i].Time; taken.After(e.done.Time) {
				e.done.Time = taken
			}
		}
	}
	if err := nodes.eachShard("export", e.receiveShard); err != nil {
		return err
	}
	if e.hidden > 0 {
		e.done.LeftOut = append(e.done.LeftOut, fmt.Sprintf("%s of the sharded database 0: the file has the "+
			"plain port's database 0, because plain-database-0 is single", english.Count(e.hidden, "key")))
	}
	return final(errors.Join(e.out.Close(), buffer.Flush()))
}

// receiveShard reads the backup frames of one shard from a node's stream, validates them, and writes their keys to the
// RDB file. A collection may span frames, so its chunks are assembled across them.
func (e *export) receiveShard(in io.Reader, head *Head, buffer []byte) error {
	var collection patch.Assembly
	for check := (checker{head: head}); !check.ended; {
		frame, err := ReadFrame(in, buffer)
		if err != nil {
			return unexpectedEnd(err)
		}
		if err := check.add(frame); err != nil {
			return err
		}
		var failure error
		_ = frame.Records(func(r Record) { // the checker has read the same records
			if failure == nil {
				failure = e.add(&r, &collection, head.Time.UnixMilli())
			}
		})
		if failure != nil {
			return final(failure)
		}
		e.report()
	}
	return nil
}

// add converts one backup record for the RDB file. A string is written at once. A chunk of a collection is added to the
// assembly, which is written with its last chunk. Hash fields that have expired at now, in milliseconds since 1970, are
// left out.
func (e *export) add(r *Record, collection *patch.Assembly, now int64) error {
	if command.IsStaging(r.Key) { // a value that an import has not finished
		return nil
	}
	if !r.Collects {
		return e.addKey(r, keyspace.DumpString(r.Value))
	}
	var payload []byte
	err := collection.Add(r.Value)
	if err == nil && r.Ends {
		payload, err = collection.Dump(now)
	}
	if err != nil {
		return fmt.Errorf("key %.60q: %w", r.Key, err)
	}
	if payload == nil {
		return nil
	}
	return e.addKey(r, payload)
}

// addKey appends a key with its DUMP payload to the RDB file, which the goroutines of all nodes share. A cluster may
// have two databases 0: the sharded one, and an unsharded one (slot.Single) for the plain port. The file gets the one
// that plain-port clients see. Keys of the other are only counted.
func (e *export) addKey(r *Record, payload []byte) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	database := int(r.Database)
	switch {
	case r.Database == slot.Single && e.single:
		database = 0
	case r.Database == slot.Single, r.Database == 0 && e.single:
		e.hidden++
		return nil
	}
	if err := e.out.Add(database, r.Key, payload, r.ExpireAt); err != nil {
		return fmt.Errorf("write key %.60q: %w", r.Key, err)
	}
	e.done.Keys++
	e.done.Bytes += int64(len(payload))
	return nil
}

func (e *export) report() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.onProgress != nil {
		e.onProgress(e.done)
	}
}
