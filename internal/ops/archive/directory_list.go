package archive

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// listing is one call of Directory.List.
type listing struct {
	directory     *Directory
	prefix, after string
	visit         func(name string, size int64) bool
	ended         bool
}

// list walks a folder of a directory store recursively, and visits the matching files in the order in which S3 would
// list them. folder is empty for the root, or ends with a slash. A folder that does not exist is empty.
func (l *listing) list(ctx context.Context, folder string) error {
	names, err := do(ctx, l.directory, func() ([]string, error) { return readNames(l.directory.path(folder)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if l.ended {
			return nil
		}
		full := folder + name
		if strings.HasSuffix(full, "/") {
			err = l.enter(ctx, full)
		} else {
			err = l.visitFile(ctx, full)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// enter lists a subfolder, unless no name in it can have the listing's prefix, or all its names sort before the
// listing's start, l.after.
func (l *listing) enter(ctx context.Context, folder string) error {
	if !strings.HasPrefix(folder, l.prefix) && !strings.HasPrefix(l.prefix, folder) ||
		folder < l.after && !strings.HasPrefix(l.after, folder) {
		return nil
	}
	return l.list(ctx, folder)
}

// visitFile passes a file's name and size to the listing's callback, if it is a valid object name that has the prefix
// and sorts after l.after. It ends the listing if the callback returns false.
func (l *listing) visitFile(ctx context.Context, name string) error {
	if name <= l.after || !strings.HasPrefix(name, l.prefix) || checkName(name) != nil {
		return nil
	}
	info, err := do(ctx, l.directory, func() (fs.FileInfo, error) { return os.Lstat(l.directory.path(name)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it was deleted meanwhile
	}
	if err == nil {
		l.ended = !l.visit(name, info.Size())
	}
	return err
}

// readNames returns the regular files and subfolders of a folder, except hidden ones. Subfolders get a trailing slash
// before sorting, so that a recursive walk yields full names in the byte order of an S3 listing.
func readNames(folder string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		switch {
		case e.Name()[0] == '.':
		case e.IsDir():
			names = append(names, e.Name()+"/")
		case e.Type().IsRegular():
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, nil
}
