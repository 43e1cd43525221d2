package main

import (
	"context"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/ops/keycopy"
)

// confirmation returns the question that --overwrite asks on a terminal, or nil if nobody is to be asked. target names
// what is overwritten.
func (f *copyFlags) confirmation(ctx context.Context, out io.Writer, target string) func(keycopy.Overwriting) error {
	if f.yes || !isTerminal(f.stdin) || !isTerminal(out) {
		return nil
	}
	return func(o keycopy.Overwriting) error {
		question := fmt.Sprintf("%s has %d keys. --overwrite will DELETE %d of them, which the source lacks, "+
			"and replace the other %d. Continue?", target, o.Keys, o.Deleted, o.Keys-o.Deleted)
		answered := make(chan error, 1)
		go func() { answered <- askYes(f.stdin, out, question) }() // Ctrl-C does not end a read
		select {
		case err := <-answered:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
