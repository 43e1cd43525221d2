package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
)

func newPutCommand() *cobra.Command {
	var f writeFlags
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "put KEY VALUE|-",
		Short: "Set a key to a value",
		Long: `Set a key to a value. With "-" the value is read from standard input. The command succeeds once a
majority of the shard's replicas have the value on disk; an error says whether the write may have been applied.

With --if flags, the value is written only if all conditions hold. Otherwise the exit code is 1, and the error
names the key.`,
		Example: `  katakv put user:101 '{"name":"Alice"}'
  katakv put photo:7 - < photo.jpg
  katakv put session:9 Alice --ttl 30m
  katakv put order:7 shipped --if-value paid
  katakv put order:7 shipped --if-key payment:7 --if-present
  katakv put user:101 Bob --journey --otlp trace.json`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value := []byte(args[1])
			if args[1] == "-" {
				var err error
				if value, err = io.ReadAll(io.LimitReader(cmd.InOrStdin(), katakv.MaxValueBytes+1)); err != nil {
					return fmt.Errorf("read the value: %w", err)
				}
				if len(value) > katakv.MaxValueBytes {
					return fmt.Errorf("the value exceeds the limit of %d MiB", katakv.MaxValueBytes>>20)
				}
			}
			command := []any{"SET", args[0], value}
			if cmd.Flags().Changed("ttl") {
				if ttl < time.Millisecond {
					return usagef("--ttl %v: choose a millisecond or more, such as 30s", ttl)
				}
				command = append(command, "PX", ttl.Milliseconds())
			}
			reply, err := f.writeIf(cmd.Context(), args[:1], command...)
			if err != nil {
				return err
			}
			return f.answer(cmd.OutOrStdout(), reply, map[string]any{"key": args[0], "applied": true})
		},
	}
	f.register(cmd)
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "time to live, such as 30s or 24h (default: no expiry)")
	return cmd
}
