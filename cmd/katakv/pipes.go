package main

import (
	"context"
	"io"
	"io/fs"
	"os"
	"strings"
)

// namesStream reports whether a file argument stands for a standard stream: it is "-", or a name such as /dev/stdin.
func namesStream(name string, stream any) bool {
	file, isFile := stream.(*os.File)
	if !isFile || !namesDescriptor(name) {
		return name == "-"
	}
	named, err := os.Stat(name)
	if err != nil {
		return false
	}
	open, err := file.Stat()
	return err == nil && os.SameFile(named, open)
}

// namesDescriptor reports whether a path stands for an open file of this process, as from a shell's <(command).
func namesDescriptor(name string) bool {
	return strings.HasPrefix(name, "/dev/std") || strings.HasPrefix(name, "/dev/fd/") ||
		strings.HasPrefix(name, "/proc/self/fd/")
}

// isPipe reports whether a path leads to a pipe, or to a device that can likewise be read or written only once.
func isPipe(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0
}

// openPipe opens a named pipe, which waits for its other end, or until ctx ends.
func openPipe(ctx context.Context, name string, flag int) (*os.File, error) {
	type result struct {
		file *os.File
		err  error
	}
	opened := make(chan result, 1)
	go func() { // a signal does not interrupt the call, so the exiting process abandons it
		file, err := os.OpenFile(name, flag, 0)
		opened <- result{file, err}
	}()
	select {
	case r := <-opened:
		return r.file, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// interruptible returns a reader of in that fails once ctx ends, even while in has no data. The caller must close it.
func interruptible(ctx context.Context, in io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	stop := context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })
	go func() {
		defer stop()
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return r
}

// refuseStream returns a usage error if a command that needs a directory is given "-" or a pipe. instead is the command
// that works with those.
func refuseStream(name, instead string) error {
	if name != "-" && !isPipe(name) {
		return nil
	}
	return usagef("a backup is a directory, not a stream: use 'katakv %s -' for an RDB file", instead)
}
