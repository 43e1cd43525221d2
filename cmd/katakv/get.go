package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// getFlags are the flags of get.
type getFlags struct {
	dataFlags
	limit   int  // items of a collection to print; zero for all
	limited bool // whether --limit was given
	path    string
}

func newGetCommand() *cobra.Command {
	var f getFlags
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Long: `Print the value of a key. A string is printed unchanged, followed by a newline on a terminal. The
exit code is 1 if the key does not exist.

A JSON document is printed on one line, or indented on a terminal. Of a Bloom
filter, the properties are printed.

Other types are printed as one item per line, in tab-separated columns:

  hash         field, value
  list         index, element
  set          member
  sorted set   score, member
  stream       id, fields and values; newest entry first

Text is quoted and escaped if it is empty, starts with a quote or contains unprintable characters.`,
		Example: `  katakv get user:101
  katakv get photo:7 > photo.jpg
  katakv get user:101 --json
  katakv get order:7 --path '$.items[*].sku'
  katakv get leaderboard --limit 10
  katakv get user:101 --consistency "bounded 2s" --journey`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.limited = cmd.Flags().Changed("limit"); f.limit < 0 {
				return usagef("--limit %d: choose how many items to print, or 0 for all", f.limit)
			}
			conn, err := f.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer conn.Close()
			return f.show(cmd.Context(), conn, args[0], cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f.register(cmd)
	cmd.Flags().IntVar(&f.limit, "limit", 0,
		"maximum number of items to print; 0 for all (default 100 on a terminal)")
	cmd.Flags().StringVar(&f.path, "path", "", "part of a JSON document to print, as in JSON.GET")
	f.reading.register(cmd)
	return cmd
}

// show prints a key of any type for 'katakv get'. It tries GET first, so that a string takes one request, and looks up
// the type only after WRONGTYPE. Remarks that are not part of the value go to notes.
func (f *getFlags) show(ctx context.Context, conn *client.Conn, key string, out, notes io.Writer) error {
	if f.path != "" {
		return f.showDocument(ctx, conn, key, out)
	}
	value, err := f.send(ctx, conn, "GET", key)
	if err == nil {
		return f.showString(key, value, out)
	}
	refused, ok := errors.AsType[*client.ReplyError](err)
	if !ok || refused.Prefix != "WRONGTYPE" {
		return err
	}
	kind, err := conn.Do(ctx, "TYPE", key)
	switch {
	case err != nil:
		return err
	case kind.Text() == rdb.DocumentModule:
		return f.showDocument(ctx, conn, key, out)
	case kind.Text() == rdb.FilterModule:
		return f.showFilter(ctx, conn, key, out)
	case f.wanted(): // a journey traces one request, and a collection takes several
		return refused
	}
	return f.showItems(ctx, conn, key, kind.Text(), out, notes)
}

// showString prints a string value, or reports that the key is absent, which makes the exit code 1. It adds a newline
// only on a terminal, so that redirected output is exactly the value.
func (f *getFlags) showString(key string, value client.Value, out io.Writer) error {
	switch {
	case f.asJSON:
		answer := map[string]any{"key": key, "found": !value.IsNull()}
		if !value.IsNull() {
			jsonBytes(answer, "value", value.Bytes)
		}
		if err := writeJSON(out, f.addJourney(answer)); err != nil {
			return err
		}
		if value.IsNull() {
			return errSilent
		}
		return nil
	case value.IsNull():
		return fmt.Errorf("there is no key %q", key)
	}
	data := value.Bytes
	if isTerminal(out) {
		data = append(data, '\n')
	}
	_, err := out.Write(data)
	return err
}
