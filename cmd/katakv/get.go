package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
)

// getFlags are the flags of get.
type getFlags struct {
	dataFlags
	limit   int  // items of a collection to print; zero for all
	limited bool // whether --limit was given
}

func newGetCommand() *cobra.Command {
	var f getFlags
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Long: `Print the value of a key. A string is printed unchanged, followed by a newline on a terminal. The
exit code is 1 if the key does not exist.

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
			out := cmd.OutOrStdout()
			value, err := f.send(cmd.Context(), conn, "GET", args[0])
			if refused, ok := errors.AsType[*client.ReplyError](err); ok &&
				refused.Prefix == "WRONGTYPE" && !f.wanted() {
				return f.showItems(cmd.Context(), conn, args[0], out, cmd.ErrOrStderr())
			}
			if err != nil {
				return err
			}
			switch {
			case f.asJSON:
				answer := map[string]any{"key": args[0], "found": !value.IsNull()}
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
				return fmt.Errorf("there is no key %q", args[0])
			}
			data := value.Bytes
			if isTerminal(out) {
				data = append(data, '\n')
			}
			_, err = out.Write(data)
			return err
		},
	}
	f.register(cmd)
	cmd.Flags().IntVar(&f.limit, "limit", 0,
		"maximum number of items to print; 0 for all (default 100 on a terminal)")
	f.reading.register(cmd)
	return cmd
}
