package main

import (
	"strconv"

	"github.com/spf13/cobra"
)

func newIncrCommand() *cobra.Command {
	var f writeFlags
	cmd := &cobra.Command{
		Use:   "incr KEY [BY]",
		Short: "Increment a counter and print its new value",
		Example: `  katakv incr visits
  katakv incr stock -- -3
  katakv incr stock --if-at-least 3 -- -3`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			by := int64(1)
			if len(args) == 2 {
				var err error
				if by, err = strconv.ParseInt(args[1], 10, 64); err != nil {
					return usagef("%q is not a 64-bit integer", args[1])
				}
			}
			reply, err := f.writeIf(cmd.Context(), args[:1], "INCRBY", args[0], by)
			if err != nil {
				return err
			}
			return f.answer(cmd.OutOrStdout(), reply, map[string]any{"key": args[0], "value": reply.Int})
		},
	}
	f.register(cmd)
	return cmd
}
