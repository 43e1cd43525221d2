package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/disk"
)

// archiveKeysVariable names the file of keys, as the setting of a node does.
const archiveKeysVariable = "archive-key-file"

// archiveFlags are the flags of commands that read an archive.
type archiveFlags struct {
	cluster string
	keyFile string
	scratch string
}

func (f *archiveFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.cluster, "cluster", "", "id of the cluster, if the archive contains several")
	flags.StringVar(&f.scratch, "scratch", "",
		"working directory for rebuilding the data (default: katakv in the user's cache directory)")
	addVariable(cmd, &f.keyFile, archiveKeysVariable, "file with the archive's encryption keys")
}

// isArchive reports whether an argument names an archive: by a URL, or by a directory that holds one.
func isArchive(ctx context.Context, name string) bool {
	if strings.Contains(name, "://") {
		return true
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return false
	}
	clusters, err := archive.Clusters(ctx, archive.NewDirectory(path))
	return err == nil && len(clusters) > 0
}

// open opens the point-in-time recovery archive at url, which may also be a directory path, with the encryption keys
// from the flags. One location can hold the archives of several clusters; --cluster must then select one.
func (f *archiveFlags) open(ctx context.Context, url string) (*archive.Archive, error) {
	if !strings.Contains(url, "://") {
		path, err := filepath.Abs(url)
		if err != nil {
			return nil, fmt.Errorf("open the archive: %w", err)
		}
		url = path
	}
	store, err := archive.OpenStore(url)
	if err != nil {
		return nil, &usageError{err}
	}
	var keys *archive.Keys
	if f.keyFile != "" {
		if keys, err = archive.ReadKeys(f.keyFile); err != nil {
			return nil, &usageError{err}
		}
	}
	clusters, err := archive.Clusters(ctx, store)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, id := range clusters {
		if names = append(names, id.String()); f.cluster == id.String() || f.cluster == "" && len(clusters) == 1 {
			return archive.New(store, id, keys), nil
		}
	}
	switch {
	case len(clusters) == 0:
		return nil, fmt.Errorf("there is no archive at %s: 'katakv status --json' shows the cluster's archive setting",
			url)
	case f.cluster != "":
		return nil, usagef("the archive has no cluster %s: it has %s", f.cluster, strings.Join(names, ", "))
	}
	return nil, usagef("the archive has several clusters: select one with --cluster: %s",
		strings.Join(names, ", "))
}

// scratch is a directory of a command's own, in which an archive is rebuilt.
type scratch struct {
	path   string
	parent string // the parent directory if this command created it, else ""
	unlock func()
}

// makeScratch creates the directory name in --scratch, in which an archive is rebuilt, or reuses the one that an
// interrupted command has left. It locks the directory against concurrent commands.
func (f *archiveFlags) makeScratch(name string) (*scratch, error) {
	parent := f.scratch
	if parent == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return nil, usagef("name a directory with --scratch: %w", err)
		}
		parent = filepath.Join(cache, "katakv")
	}
	s := &scratch{path: filepath.Join(parent, name)}
	// Cleanup removes the parent only if this command has created it.
	if _, err := os.Stat(parent); errors.Is(err, os.ErrNotExist) {
		s.parent = parent
	}
	err := os.MkdirAll(s.path, 0o700)
	if err == nil {
		s.unlock, err = backup.Lock(s.path)
	}
	if err != nil {
		return nil, fmt.Errorf("create the scratch directory: %w", err)
	}
	return s, nil
}

// remove unlocks and deletes the scratch directory, and its parent if this command created that.
func (s *scratch) remove() error {
	s.unlock()
	if err := os.RemoveAll(s.path); err != nil {
		return fmt.Errorf("remove the scratch directory: %w", err)
	}
	if s.parent != "" {
		_ = os.Remove(s.parent) // fails if another command has put files there
	}
	return nil
}

// checkSpace describes, for the user, how much disk space rebuilding the restore point takes at most. times is how many
// copies of the data are written. It returns an error only if even the base copies do not fit: the upper bound counts
// every change, although changes may overwrite each other.
func (s *scratch) checkSpace(p *archive.Plan, times int64) (string, error) {
	free, total, err := disk.Space(s.path)
	if err != nil {
		return "", fmt.Errorf("check the free space in %s: %w", s.path, err)
	}
	text := fmt.Sprintf("it takes up to %s in %s", sizeText(times*(p.CopyBytes+p.ChangeBytes)), s.path)
	if total == 0 { // the file system reports no size
		return text, nil
	}
	text += fmt.Sprintf(", where %s are free", sizeText(int64(free)))
	if uint64(p.CopyBytes) > free {
		return "", fmt.Errorf("%s: name a directory on a larger disk with --scratch", text)
	}
	return text, nil
}

// fatal returns the storage engine's callback for a directory that can no longer be written, as when the disk is full.
// The callback must not return, so it cleans up and exits.
func (s *scratch) fatal(cmd *cobra.Command) func(error) {
	return func(err error) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "\nkatakv: rebuild the archive in %s: %v\n", s.path, err)
		_ = s.remove() // the error that has ended it is more important
		os.Exit(exitFailure)
	}
}

// planTime formats the time of a plan's restore point, in a form that --at accepts.
func planTime(p *archive.Plan) string { return p.Time.Local().Format(timeFormat) }

// planAt returns the plan to restore the archive as of the time in text, the value of --at, or to the latest restore
// point if text is empty. say prints notices for the user. If data for the restore point is missing, planAt falls back
// to an earlier one only without --at. A user who named a time gets an error that suggests the earlier point.
func planAt(ctx context.Context, a *archive.Archive, text string, say func(format string, args ...any),
) (*archive.Plan, error) {
	now := time.Now()
	moment, plan := now, a.PlanNewest
	if text != "" {
		plan = a.PlanAt
		var assumed string
		var err error
		if moment, assumed, err = parseTime(text, now); err != nil {
			return nil, usagef("--at: %w", err)
		}
		if assumed != "" {
			say("%s", assumed)
		}
		if moment.After(now) {
			return nil, usagef("--at: %s is in the future: omit --at to use the latest restore point",
				moment.Format(timeFormat))
		}
	}
	p, earlier, err := plan(ctx, moment)
	switch {
	case errors.Is(err, archive.ErrNoCut):
		return nil, fmt.Errorf("%w: --list shows what can be restored", err)
	case err == nil:
		return p, nil
	case earlier == nil:
		return nil, err
	case text != "":
		return nil, fmt.Errorf("%w\nThe nearest earlier restore point: --at %q", err,
			planTime(earlier))
	}
	say("%v. Using the latest complete restore point.", err)
	return earlier, nil
}
