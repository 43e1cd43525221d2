package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// makeDir creates the directory with its missing parents and makes their names durable. It syncs the parent also if the
// directory exists: the process that created it may have died before it did so.
func (l *Log) makeDir() error {
	disk := l.opts.FS
	var missing []string
	for dir := l.dir; ; dir = disk.PathDir(dir) {
		if _, err := disk.Stat(dir); err == nil || dir == disk.PathDir(dir) {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("stat %s: %w", dir, err)
		}
		missing = append(missing, dir)
	}
	if len(missing) == 0 {
		return l.syncDir(disk.PathDir(l.dir))
	}
	if err := disk.MkdirAll(l.dir, 0o755); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	for _, dir := range missing {
		if err := l.syncDir(disk.PathDir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// list returns the ids of the segment files in the log's directory, in ascending order, and the names of the spares:
// files that are kept for reuse as segments.
func (l *Log) list() (ids []uint64, spares []string, err error) {
	names, err := l.opts.FS.List(l.dir)
	if err != nil {
		return nil, nil, fmt.Errorf("list: %w", err)
	}
	// Segment names have a fixed width, so sorting the names sorts the ids.
	slices.Sort(names)
	for _, name := range names {
		if id, ok := parseSegmentName(name); ok {
			ids = append(ids, id)
		} else if strings.HasSuffix(name, spareSuffix) {
			spares = append(spares, name)
		} else {
			l.opts.Logger.Warn("ignoring an unknown file in the raft log directory", "dir", l.dir, "file", name)
		}
	}
	return ids, spares, nil
}
