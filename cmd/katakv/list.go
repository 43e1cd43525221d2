package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/syntax"
)

// listFlags are the flags of list.
type listFlags struct {
	dataFlags
	limit                      uint64
	reverse, unordered, values bool
}

func newListCommand() *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{
		Use:   "list [PREFIX]",
		Short: "Print a range of keys in order",
		Long: `Print the keys with a prefix, or between two bounds, in the order of their bytes. Each key is on
one line, quoted and escaped if it is empty, starts with a quote or contains unprintable characters.

With --values, a tab and the value follow: a string, a JSON document, or the type and size of a collection. With --json,
each line is an object as in an HTTP listing.`,
		Example: `  katakv list user:
  katakv list '{user1}:order:' --reverse --limit 10 --values
  katakv list --from event:2030-01 --to event:2030-02 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			query, err := f.query(cmd, args)
			if err != nil {
				return err
			}
			conn, err := f.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer conn.Close()
			return f.print(cmd.Context(), conn, query, cmd.OutOrStdout())
		},
	}
	f.registerUntraced(cmd)
	addBoundFlags(cmd)
	cmd.Flags().String("after", "", "continue after this key")
	cmd.Flags().Uint64Var(&f.limit, "limit", 0, "maximum number of keys to print; 0 for all")
	cmd.Flags().BoolVar(&f.reverse, "reverse", false, "print the highest key first")
	cmd.Flags().BoolVar(&f.unordered, "unordered", false, "print keys as they are stored, which is faster for many")
	cmd.Flags().BoolVar(&f.values, "values", false, "print the values too")
	f.reading.register(cmd)
	return cmd
}

func addBoundFlags(cmd *cobra.Command) {
	cmd.Flags().String("from", "", "lowest key of the range")
	cmd.Flags().String("to", "", "key before which the range ends")
}

// keyFlag returns the key that a flag gives, or nil if the flag is absent.
func keyFlag(cmd *cobra.Command, name string) []byte {
	flag := cmd.Flag(name)
	if !flag.Changed {
		return nil
	}
	return append([]byte{}, flag.Value.String()...)
}

func (f *listFlags) query(cmd *cobra.Command, args []string) (keyrange.Query, error) {
	q := keyrange.Query{After: keyFlag(cmd, "after"), Limit: f.limit, KeysOnly: !f.values}
	q.From, q.To = keyFlag(cmd, "from"), keyFlag(cmd, "to")
	if len(args) > 0 {
		q.Prefix = []byte(args[0])
	}
	switch invalid := q.Check(); {
	case invalid != nil:
		return q, usagef("%s", invalid.Message)
	case f.reverse && f.unordered:
		return q, usagef("--reverse and --unordered cannot be combined")
	case f.reverse:
		q.Order = keyrange.Descending
	case f.unordered:
		q.Order = keyrange.Stored
	}
	return q, nil
}

func (f *listFlags) print(ctx context.Context, conn *client.Conn, query keyrange.Query, w io.Writer) error {
	out := bufio.NewWriter(w)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	for page, err := range rangePages(ctx, conn, query) {
		for i := 0; i < len(page) && err == nil; i++ {
			if f.asJSON {
				err = encoder.Encode(listedObject(&page[i]))
			} else {
				_, err = out.WriteString(listedLine(&page[i], f.values))
			}
		}
		err = cmp.Or(err, out.Flush())
		if err != nil {
			return err
		}
	}
	return nil
}

func listedLine(r *keyrange.Record, withValue bool) string {
	switch key := quoted(r.Key); {
	case !withValue:
		return key + "\n"
	case r.Value == nil:
		return fmt.Sprintf("%s\t(%s, size %d)\n", key, r.Type, r.Size)
	case r.Type != "": // the text of a JSON document is on one line
		return key + "\t" + string(r.Value) + "\n"
	default:
		return key + "\t" + quoted(r.Value) + "\n"
	}
}

// listedObject returns a record with the fields of an HTTP listing.
func listedObject(r *keyrange.Record) map[string]any {
	object := map[string]any{"revision": r.Revision.String()}
	jsonBytes(object, "key", r.Key)
	if r.ExpireAt != 0 {
		object["expires"] = time.UnixMilli(r.ExpireAt).UTC()
	}
	switch {
	case r.Type != "":
		object["type"], object["elements"] = r.Type, r.Size
		if r.Value != nil {
			object["document"] = json.RawMessage(r.Value)
		}
	case r.Value == nil:
		object["valueBytes"] = r.Size
	default:
		jsonBytes(object, "value", r.Value)
	}
	return object
}

var errNoPage = errors.New("the reply to KATA RANGE is no page of records")

// rangePages yields the pages of a range, and ends after an error.
func rangePages(ctx context.Context, conn *client.Conn, q keyrange.Query) iter.Seq2[[]keyrange.Record, error] {
	return func(yield func([]keyrange.Record, error) bool) {
		for {
			page, more, err := readRangePage(ctx, conn, &q)
			isLimitReached := uint64(len(page)) == q.Limit
			if !yield(page, err) || !more || isLimitReached {
				return
			}
			q.After = page[len(page)-1].Key
			if q.Limit > 0 {
				q.Limit -= uint64(len(page))
			}
		}
	}
}

// readRangePage returns one page. If more follow, it has records.
func readRangePage(
	ctx context.Context, conn *client.Conn, q *keyrange.Query,
) (page []keyrange.Record, more bool, _ error) {
	reply, err := conn.Do(ctx, anyArgs(syntax.RangeCommand(q))...)
	if err != nil {
		return nil, false, err
	}
	if len(reply.Elems) != 3 {
		return nil, false, errNoPage
	}
	page, err = keyrange.Unpack(reply.Elems[2].Bytes, int(reply.Elems[1].Int))
	return page, reply.Elems[0].Int != 0 && len(page) > 0, err
}

func anyArgs(words [][]byte) []any {
	args := make([]any, len(words))
	for i, word := range words {
		args[i] = word
	}
	return args
}
