package exporter

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// pipelineKeys and pipelineBytes bound the replies that a node may have to hold for one pipeline.
const pipelineKeys, pipelineBytes = 64, 1 << 20

// scanner writes an RDB file without a snapshot: each key is as it was when it was read. SCAN must return no key
// twice, which holds for a KataKV cluster.
type scanner struct {
	config keycopy.Config
	conn   *remote.Conn
	reader dump.Reader
	file   *rdb.Writer

	began    time.Time
	largest  int // approximate size of the largest recent value
	progress keycopy.Progress
}

// write writes an RDB file when no consistent snapshot is available: the function libraries, and then the keys of each
// database, which it lists with SCAN and reads one by one.
func (s *scanner) write(ctx context.Context, out io.Writer) (err error) {
	var info remote.Info
	if s.conn, info, err = s.config.Source.DialWithInfo(ctx); err != nil {
		return err
	}
	defer func() { _ = s.conn.Close() }()
	s.reader.Exact = info.AtLeast(7, 0)
	for _, d := range info.Databases() {
		s.progress.Total += d.Keys
	}
	s.file = rdb.NewWriter(out)
	functions, err := s.conn.DumpFunctions(ctx, s.config.OnNote)
	if functions != nil {
		err = s.file.AddFunctions(functions)
	}
	if err != nil {
		return err
	}
	for _, database := range s.config.Source.Databases() { // the list in INFO may be some seconds old
		err := s.conn.Select(ctx, database)
		if s.config.Source.Database == remote.AllDatabases && remote.HasPrefix(err, "ERR") &&
			strings.HasSuffix(err.Error(), "DB index is out of range") {
			break // the server's setting "databases" ends before this number
		}
		if err != nil {
			return err
		}
		add := func(keys []string) (bool, error) { return true, s.add(ctx, database, keys) }
		if err := remote.Scan(ctx, s.conn.Do, []any{"SCAN"}, remote.ScanCount, add); err != nil {
			return err
		}
	}
	return s.file.Close()
}

// add reads the values of one SCAN page of keys, and writes them to the RDB file at the configured rate. The reads are
// pipelined. A pipeline's length follows from the largest recent value, so that the node holds about pipelineBytes of
// replies at most.
func (s *scanner) add(ctx context.Context, database int, keys []string) (err error) {
	for len(keys) > 0 && err == nil {
		n := max(1, min(len(keys), pipelineKeys, pipelineBytes/max(s.largest, 1)))
		for _, key := range keys[:n] {
			err = cmp.Or(err, s.reader.Send(s.conn, key))
		}
		if err := cmp.Or(err, s.conn.Flush(ctx)); err != nil {
			return err
		}
		s.largest /= 2 // decays, so that pipelines grow again after a large value
		for _, key := range keys[:n] {
			v, err := s.reader.Receive(ctx, s.conn, key)
			if err != nil {
				return err
			}
			if v.Payload == nil {
				continue // the key was deleted, or has expired, since SCAN
			}
			s.largest = max(s.largest, len(v.Payload))
			s.progress.Keys++
			s.progress.Bytes += int64(len(v.Payload))
			if err := s.file.Add(database, []byte(key), v.Payload, v.Expires); err != nil {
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
