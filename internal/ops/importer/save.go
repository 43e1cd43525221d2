package importer

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/katakv/katakv/internal/store/rdb"
)

// SaveFile writes all keys and functions of a cluster to out, as an RDB file. It is for clusters that cannot send a
// consistent snapshot: each key is as it was when it was read. It uses Source, Rate, OnProgress and OnNote of config.
// The source must return no key twice, as clusters do.
func SaveFile(ctx context.Context, out io.Writer, config Config) (Progress, error) {
	r := &run{config: config}
	r.mu.jobs = []job{{Task: taskCopy}}
	ctx, cancel := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() { _ = r.reportProgress(ctx) })
	err := r.saveFile(ctx, out)
	cancel()
	reporter.Wait()
	return r.progress(), err
}

func (r *run) saveFile(ctx context.Context, out io.Writer) error {
	conn, err := r.config.Source.dialIn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	info, err := readInfo(ctx, conn.Conn)
	if err != nil {
		return err
	}
	r.exactExpiry = info.atLeast(7, 0)
	r.beginPass(info)
	buffer := bufio.NewWriterSize(out, batchBytes)
	file, err := rdb.NewWriter(buffer)
	if err != nil {
		return err
	}
	functions, err := dumpFunctions(ctx, conn.Conn, r.config.OnNote)
	if err == nil && functions != nil {
		err = file.AddFunctions(functions)
	}
	if err != nil {
		return err
	}
	for _, n := range sourceDatabases(&r.config.Source) { // what INFO says may be some seconds old
		if err := r.saveDatabase(ctx, conn, n, file); err != nil {
			return err
		}
	}
	return cmp.Or(file.Close(), buffer.Flush())
}

func (r *run) saveDatabase(ctx context.Context, conn *sourceConn, database int, file *rdb.Writer) error {
	if err := conn.choose(ctx, database); err != nil {
		return err
	}
	w, pace := &worker{run: r}, r.newPace()
	for cursor := "0"; ; {
		page, err := parsePage(conn.Do(ctx, "SCAN", cursor, "COUNT", scanCount))
		if err != nil {
			return err
		}
		for keys := page.keys; len(keys) > 0; {
			asked := keys[:min(len(keys), w.fitting(askedKeys))]
			keys = keys[len(asked):]
			if err := w.save(ctx, conn, database, asked, file); err != nil {
				return err
			}
			if err := pace.wait(ctx); err != nil {
				return err
			}
		}
		r.scanned(len(page.keys))
		if cursor = page.cursor; cursor == "0" {
			return nil
		}
	}
}

// save writes some keys to a file.
func (w *worker) save(ctx context.Context, conn *sourceConn, database int, keys []string, file *rdb.Writer) error {
	var entries []entry
	for _, key := range keys {
		entries = append(entries, entry{key: Key{database, key}})
	}
	if err := w.ask(ctx, conn, entries); err != nil {
		return err
	}
	w.largest /= 2
	for _, e := range entries {
		v, err := w.receive(ctx, conn, e.key.Name)
		if err != nil {
			return fmt.Errorf("read key %.60q: %w", e.key.Name, err)
		}
		if v.payload == nil {
			continue // it is gone
		}
		w.largest = max(w.largest, len(v.payload))
		w.run.count([]read{{value: v}})
		if err := file.Add(database, []byte(e.key.Name), v.payload, v.expires); err != nil {
			return fmt.Errorf("write key %.60q: %w", e.key.Name, err)
		}
	}
	return nil
}
