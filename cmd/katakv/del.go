package main

import "github.com/spf13/cobra"

func newDelCommand() *cobra.Command {
	var f dataFlags
	cmd := &cobra.Command{
		Use:     "del KEY...",
		Short:   "Delete keys and print how many existed",
		Example: "  katakv del user:101 user:102",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			command := []any{"DEL"}
			for _, key := range args {
				command = append(command, key)
			}
			reply, err := f.write(cmd.Context(), command...)
			if err != nil {
				return err
			}
			return f.answer(cmd.OutOrStdout(), reply, map[string]any{"deleted": reply.Int})
		},
	}
	f.register(cmd)
	return cmd
}
