package backup

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// Exported describes an RDB file that [ExportRDB] has written.
type Exported struct {
	// Keys is the number of keys, and Bytes their size in the file.
	Keys, Bytes int64
	// Indexes are the names of the search indexes, whose definitions only KataKV reads.
	Indexes []string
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
	// BeforeWrite is called with the length of each write to the disk. Its error ends the export.
	BeforeWrite func(bytes int) error
	// Info has properties for the head of the file: names and values.
	Info [][2]string
	// Valkey is [rdb.Writer.Valkey].
	Valkey bool
	// Uncompressed is Redis's "rdbcompression no".
	Uncompressed bool
}

// ExportRDB writes a consistent snapshot of the cluster to out in Redis's RDB format. The file has the databases that
// clients of the plain port see, the function libraries and the definitions of search indexes. A large collection
// passes through a temporary file, so it need not fit in memory.
//
// After a transient failure the export starts over, unless it has written to a stream. After an error the output lacks
// the end mark of an RDB file.
func ExportRDB(ctx context.Context, out *Output, source SnapshotSource, options ExportOptions) (Exported, error) {
	var exported Exported
	err := retry(ctx, options.OnRetry, func() error {
		cluster, err := source.Look(ctx)
		if err != nil {
			return err
		}
		nodes, err := openStreams(ctx, source, cluster)
		if err != nil {
			return err
		}
		defer nodes.close()
		e := &export{
			ExportOptions: options, ctx: ctx, dir: out.dir,
			single: cluster.Settings.PlainDatabase0.OrDefault() == placement.DatabaseSingle,
		}
		err = e.write(out, nodes)
		exported = e.done
		if out.Streamed() > 0 {
			return final(err)
		}
		return err
	})
	return exported, err
}

// export is one attempt to write an RDB file.
type export struct {
	ExportOptions
	ctx context.Context
	dir string // for temporary files
	// single is set if the plain port has a database 0 of its own.
	single bool

	mu     sync.Mutex
	out    *rdb.Writer
	done   Exported
	hidden int64 // keys of the database 0 that the plain port does not see
}

// write writes the RDB file from the nodes' streams of one consistent snapshot: the function libraries, and then the
// keys of all nodes in parallel. Errors of the output are marked final, so that the export is not retried.
func (e *export) write(out *Output, nodes *streams) error {
	w, err := out.Rewind()
	if err != nil {
		return final(err)
	}
	if out.file != nil {
		w = &exportFile{export: e, file: out.file}
	}
	e.out = rdb.NewWriter(w)
	e.out.Valkey, e.out.Compress = e.Valkey, !e.Uncompressed
	for _, info := range e.Info {
		e.out.AddInfo(info[0], []byte(info[1]))
	}
	if nodes.functions.Functions != nil {
		if err := e.out.AddFunctions(nodes.functions.Functions); err != nil {
			return final(err)
		}
	}
	e.done.LeftOut = nodes.functions.LeftOut
	e.addIndexes(nodes.functions.Indexes)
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
	return final(e.out.Close())
}

// addIndexes writes the definitions of search indexes.
func (e *export) addIndexes(all []definitions.Exported) {
	texts := func(words [][]byte) (texts []string) {
		for _, word := range words {
			texts = append(texts, string(word))
		}
		return texts
	}
	for _, x := range all {
		database, visible := e.numberOf(x.Database)
		if !visible {
			continue
		}
		ix := rdb.SearchIndex{Name: string(x.Args[0]), Args: texts(x.Args[1:]), Aliases: texts(x.Aliases)}
		// A stored definition implies the first rules for text, but FT.CREATE implies the latest.
		if parsed, err := schema.Parse(x.Args); err == nil && parsed.TextRules == text.ASCIIRules {
			ix.Args = append([]string{"TEXT_RULES", strconv.Itoa(int(text.ASCIIRules))}, ix.Args...)
		}
		e.out.AddIndex(database, &ix)
		e.done.Indexes = append(e.done.Indexes, ix.Name)
	}
}

// receiveShard reads the backup frames of one shard from a node's stream, validates them, and writes their keys to the
// RDB file. A collection may span frames, so its chunks are assembled across them.
func (e *export) receiveShard(in io.Reader, head *Head, buffer []byte) error {
	spool := &exportFile{export: e}
	defer spool.close()
	collection := patch.NewAssembly(spool)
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
				failure = e.add(&r, collection, head.Time.UnixMilli())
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
	if r.Collects {
		if err := collection.Add(r.Value); err != nil {
			return fmt.Errorf("key %.60q: %w", r.Key, err)
		}
	}
	if !r.Ends {
		return nil
	}
	e.mu.Lock() // the goroutines of all nodes share the file
	defer e.mu.Unlock()
	database, visible := e.numberOf(r.Database)
	if !visible {
		e.hidden++
		return nil
	}
	begin := func() *rdb.Encoder {
		e.done.Keys++
		return e.out.Key(database, r.Key, r.ExpireAt)
	}
	if !r.Collects {
		begin().String(r.Value)
	} else if err := collection.Dump(now, begin); err != nil {
		return fmt.Errorf("key %.60q: %w", r.Key, err)
	}
	e.done.Bytes = e.out.Size()
	return e.out.Err()
}

// numberOf returns the number that a database has in the file. A cluster may have two databases 0: the sharded one, and
// an unsharded one (slot.Single) for the plain port. Only the one that plain-port clients see is visible.
func (e *export) numberOf(database uint8) (number int, visible bool) {
	switch database {
	case slot.Single:
		return 0, e.single
	case 0:
		return 0, !e.single
	}
	return int(database), true
}

func (e *export) report() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.OnProgress != nil {
		e.OnProgress(e.done)
	}
}
