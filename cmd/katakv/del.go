package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/syntax"
)

// delFlags are the flags of del.
type delFlags struct {
	writeFlags
	inSteps bool
}

func newDelCommand() *cobra.Command {
	var f delFlags
	cmd := &cobra.Command{
		Use:   "del [KEY...]",
		Short: "Delete keys or a range, and print how many existed",
		Long: `Delete keys, or all keys of a range, and print how many existed.

A range needs --prefix, or both --from and --to, and none of them may be empty. Its deletion is atomic if all its keys
have one hash tag, or the database is not 0. Other ranges are deleted in steps.`,
		Example: `  katakv del user:101 user:102
  katakv del lock:printer --if-value me
  katakv del --prefix '{user1}:'
  katakv del --from event:2029 --to event:2030`,
		Args: func(cmd *cobra.Command, args []string) error {
			if !hasRangeFlags(cmd) {
				return cobra.MinimumNArgs(1)(cmd, args)
			}
			if len(f.conditions) > 0 || f.key != nil {
				return errors.New("the deletion of a range takes no conditions: name the keys")
			}
			if len(args) > 0 {
				return errors.New("name either keys or a range")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			deleted, err := f.delete(cmd, args)
			if err != nil {
				return err
			}
			reply := client.Value{Kind: client.KindInt, Int: deleted}
			return f.answer(cmd.OutOrStdout(), reply, map[string]any{"deleted": deleted})
		},
	}
	f.register(cmd)
	cmd.Flags().String("prefix", "", "delete the keys that begin with this prefix")
	addBoundFlags(cmd)
	cmd.Flags().BoolVar(&f.inSteps, "in-steps", false, "delete a range of any size, without atomicity")
	return cmd
}

func hasRangeFlags(cmd *cobra.Command) bool {
	given := cmd.Flags().Changed
	return given("prefix") || given("from") || given("to") || given("in-steps")
}

// delete deletes the named keys, or without any the range of the flags.
func (f *delFlags) delete(cmd *cobra.Command, keys []string) (int64, error) {
	if len(keys) == 0 {
		r := keyrange.Range{Prefix: keyFlag(cmd, "prefix"), From: keyFlag(cmd, "from"), To: keyFlag(cmd, "to")}
		return f.deleteRange(cmd.Context(), r)
	}
	command := []any{"DEL"}
	for _, key := range keys {
		command = append(command, key)
	}
	reply, err := f.writeIf(cmd.Context(), keys, command...)
	return reply.Int, err
}

func (f *delFlags) deleteRange(ctx context.Context, r keyrange.Range) (int64, error) {
	invalid := r.CheckDeletion()
	if invalid != nil {
		return 0, usagef("%s", invalid.Message)
	}
	reply, err := f.write(ctx, anyArgs(syntax.DelRangeCommand(r, f.inSteps))...)
	isInSeveralSlots := errors.Is(err, &katakv.Error{Code: katakv.CodeCrossSlot})
	switch {
	case isInSeveralSlots, err == nil && f.inSteps:
		return f.deleteInSteps(ctx, r)
	case err != nil && strings.HasSuffix(err.Error(), "in steps"):
		return 0, fmt.Errorf("%w (--in-steps)", err)
	}
	return reply.Int, err
}

// deleteInSteps lists a range, and deletes each page.
func (f *delFlags) deleteInSteps(ctx context.Context, r keyrange.Range) (deleted int64, _ error) {
	f.consistency = "strong" // a stale listing would leave keys behind
	conn, err := f.connect(ctx)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	for page, err := range rangePages(ctx, conn, keyrange.Query{Range: r, Order: keyrange.Stored, KeysOnly: true}) {
		var reply client.Value
		if len(page) > 0 {
			command := []any{"KATA", "EACH", "DEL"}
			for i := range page {
				command = append(command, page[i].Key)
			}
			reply, err = conn.Do(ctx, command...)
		}
		if err != nil {
			return deleted, fmt.Errorf("%w (at least %d keys were deleted: repeat the command)", err, deleted)
		}
		deleted += reply.Int
	}
	return deleted, nil
}
