package importer

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// progressInterval is how often an RDB export reports its progress.
	progressInterval = 200 * time.Millisecond
	// pipelineKeys and pipelineBytes bound the replies that a node may have to hold for one pipeline.
	pipelineKeys, pipelineBytes = 64, 1 << 20
)

// throttled returns a function that calls report at most once in progressInterval.
func throttled(report func(Progress)) func(Progress) {
	var last time.Time
	return func(p Progress) {
		if now := clock.Wall(); now.Sub(last) >= progressInterval {
			last = now
			report(p)
		}
	}
}

// scanner writes keys to an RDB file as SCAN returns them.
type scanner struct {
	config Config
	conn   *sourceConn
	reader Reader
	file   *rdb.Writer

	began    time.Time
	largest  int // approximate size of the largest recent value
	progress Progress
}

// SaveFile writes all keys and functions of a cluster to out, as an RDB file. It is for clusters that cannot send a
// consistent snapshot: each key is as it was when it was read. It uses Source, Rate, OnProgress and OnNote of config.
// The source must return no key twice, which holds for a KataKV cluster.
func SaveFile(ctx context.Context, out io.Writer, config Config) (Progress, error) {
	config.OnProgress = throttled(config.OnProgress)
	s := &scanner{config: config, began: clock.Wall(), progress: Progress{Phase: PhaseCopying}}
	err := s.write(ctx, bufio.NewWriterSize(out, pipelineBytes))
	return s.progress, err
}

func (s *scanner) write(ctx context.Context, out *bufio.Writer) (err error) {
	if s.conn, err = s.config.Source.dial(ctx); err != nil {
		return err
	}
	defer func() { _ = s.conn.Close() }()
	info, err := s.conn.readInfo(ctx)
	if err != nil {
		return err
	}
	s.reader.Exact = info.atLeast(7, 0)
	for _, d := range info.databases() {
		s.progress.Total += d.Keys
	}
	if s.file, err = rdb.NewWriter(out); err != nil {
		return err
	}
	functions, err := s.conn.dumpFunctions(ctx, s.config.OnNote)
	if functions != nil {
		err = s.file.AddFunctions(functions)
	}
	if err != nil {
		return err
	}
	for _, database := range s.config.Source.databases() { // the list in INFO may be some seconds old
		if err := s.conn.choose(ctx, database); err != nil {
			return err
		}
		add := func(keys []string) (bool, error) { return true, s.add(ctx, database, keys) }
		if err := Scan(ctx, s.conn.Do, []any{"SCAN"}, scanCount, add); err != nil {
			return err
		}
	}
	return cmp.Or(s.file.Close(), out.Flush())
}

// add writes one page of keys, in pipelines that shrink while values are large.
func (s *scanner) add(ctx context.Context, database int, keys []string) (err error) {
	for len(keys) > 0 && err == nil {
		n := max(1, min(len(keys), pipelineKeys, pipelineBytes/max(s.largest, 1)))
		for _, key := range keys[:n] {
			err = cmp.Or(err, s.reader.Send(s.conn, key))
		}
		if err := cmp.Or(err, s.conn.Flush(ctx)); err != nil {
			return err
		}
		s.largest /= 2
		for _, key := range keys[:n] {
			v, err := s.reader.Receive(ctx, s.conn, key)
			if err != nil {
				return err
			}
			if v.payload == nil {
				continue // it is gone
			}
			s.largest = max(s.largest, len(v.payload))
			s.progress.Keys++
			s.progress.Bytes += int64(len(v.payload))
			if err := s.file.Add(database, []byte(key), v.payload, v.expires); err != nil {
				return fmt.Errorf("write key %.60q: %w", key, err)
			}
		}
		keys = keys[n:]
		s.progress.Done += int64(n)
		s.config.OnProgress(s.progress)
		err = s.config.Throttle(ctx, s.began, s.progress.Bytes)
	}
	return err
}
