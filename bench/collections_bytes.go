package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// bytesCommand names this measurement among the commands of [CollectionsOptions].
	bytesCommand = "bytes"
	// bytesElements is how many elements are written, in as many collections as it takes: what an engine needs for itself counts little then.
	bytesElements = 200_000
	// bytesTable is more than they take, so that all of them stay in memory.
	bytesTable = 1 << 30
)

// bytesSizes are those of the collections whose bytes are counted.
var bytesSizes = []int{1000, 100_000}

// footprint is what an element takes, in bytes.
type footprint struct{ disk, memory float64 }

func (o *CollectionsOptions) wantsBytes() bool {
	return len(o.Commands) == 0 || slices.Contains(o.Commands, bytesCommand)
}

// bytesReport returns a table of what elements take in one replica of KataKV and in one of Redis.
func bytesReport(ctx context.Context, dir string, redis *system) (string, error) {
	var b strings.Builder
	b.WriteString("\n| bytes an element | elements | on disk | Redis's file | in memory | Redis's memory |\n| --- | --- | --- | --- | --- | --- |\n")
	for _, kind := range []string{"hash", "list", "set", "zset", streamKind} {
		for _, size := range bytesSizes {
			own, err := ownFootprint(filepath.Join(dir, fmt.Sprintf("bytes-%s-%d", kind, size)), kind, size)
			if err != nil {
				return "", fmt.Errorf("count the bytes of a %s: %w", kind, err)
			}
			peer, err := redisFootprint(ctx, redis, kind, size)
			if err != nil {
				return "", fmt.Errorf("count the bytes of a %s in Redis: %w", kind, err)
			}
			fmt.Fprintf(&b, "| %s | %d | %.0f | %.0f | %.0f | %.0f |\n", kind, size, own.disk, peer.disk, own.memory, peer.memory)
		}
	}
	return b.String(), nil
}

// redisFootprint asks Redis what a collection takes: in memory, and as it stands in the file that a rewrite leaves.
func redisFootprint(ctx context.Context, s *system, kind string, size int) (f footprint, err error) {
	c, err := s.fillCollection(ctx, "bytes:"+kind, kind, size)
	if err != nil {
		return f, err
	}
	conn, err := client.Dial(ctx, c.addr, client.Options{})
	if err != nil {
		return f, err
	}
	defer func() { _ = conn.Close() }()
	memory, failed := conn.Do(ctx, "MEMORY", "USAGE", c.key, "SAMPLES", 0)
	dump, err := conn.Do(ctx, "DUMP", c.key)
	return footprint{float64(len(dump.Bytes)) / float64(size), float64(memory.Int) / float64(size)}, errors.Join(failed, err)
}

// ownFootprint writes collections as a shard's replica does. In memory is what was written lately; on disk it is counted as compactions leave it, which
// is how a snapshot brings it.
func ownFootprint(dir, kind string, size int) (f footprint, err error) {
	fatal := func(err error) { panic(err) }
	recent, err := pebble.Open(filepath.Join(dir, "recent"), pebble.Options{MemTableBytes: bytesTable, CacheBytes: 1, Fatal: fatal})
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, recent.Close()) }()
	before := heapBytes()
	if err := writeCollections(recent, kind, size); err != nil {
		return f, err
	}
	f.memory = float64(heapBytes()-before) / bytesElements

	compacted, err := pebble.Open(filepath.Join(dir, "compacted"), pebble.Options{Fatal: fatal})
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, compacted.Close()) }()
	all := engine.Span{Start: []byte{0}, End: []byte{0xff}}
	ingestion, err := compacted.NewIngestion([]engine.Span{all})
	if err != nil {
		return f, err
	}
	var failure error
	err = recent.Scan(all, func(key, value []byte) bool {
		failure = ingestion.Set(key, value)
		return failure == nil
	})
	if err := errors.Join(err, failure, ingestion.Commit()); err != nil {
		return f, err
	}
	bytes, err := compacted.DiskUsage(all)
	f.disk = float64(bytes) / bytesElements
	return f, err
}

func heapBytes() int64 {
	var m runtime.MemStats
	for range 2 { // what has a finalizer goes the second time
		runtime.GC()
	}
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// writeCollections fills collections of a size through the code of the commands.
func writeCollections(e engine.Engine, kind string, size int) error {
	if err := inventory.MakeEmpty(e, 1, 1, &slot.All); err != nil {
		return err
	}
	m, err := kv.Open(e, 1)
	if err != nil {
		return err
	}
	evaluator, writer := kv.NewEvaluator(e, m), kv.NewWriter(e)
	for at := 0; at < bytesElements; at += filledAtOnce {
		key := fmt.Appendf(nil, "%s:%d", kind, at/size)
		args, operations := [][]byte{key}, []command.Operation{}
		add := func() {
			operations = append(operations, command.New(strings.ToLower(fillCommands[kind]), args...))
			args = [][]byte{key}
		}
		for i := range filledAtOnce {
			for _, arg := range fills[kind](at%size + i) {
				args = append(args, fmt.Append(nil, arg))
			}
			if kind == streamKind {
				add()
			}
		}
		if kind != streamKind {
			add()
		}
		index := m.Meta().Applied + 1
		evaluator.Begin(index, layout.Stamp{})
		result, err := evaluator.Execute(operations, kv.Options{})
		replies := result.Replies
		if err != nil {
			return err
		}
		if replies[0].Kind == command.ReplyError {
			return replies[0].Err
		}
		data, err := evaluator.Entry()
		if err != nil {
			return err
		}
		evaluator.Proposed(data)
		_, err = writer.Apply(m, index, 1, data)
		if err := errors.Join(err, writer.Commit()); err != nil {
			return err
		}
		evaluator.Applied(index)
	}
	return nil
}
