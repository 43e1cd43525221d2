package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// writeFlags are the flags that put, del and incr share.
type writeFlags struct {
	dataFlags
	// key is the last --if-key, or nil. unusedKey is set until a condition follows it.
	key        *string
	unusedKey  bool
	conditions []writeCondition
}

// writeCondition is a condition in the words of KATA TRANSACTION. Without a key, it applies to each written key.
type writeCondition struct {
	key        *string
	flag, word string
}

// conditionFlags are the flags that compare a key with their argument, and what precedes that in a condition.
var conditionFlags = []struct{ name, operator, usage string }{
	{"if-value", txn.Equal, "write only if the key has this `value`"},
	{"if-not-value", txn.NotEqual, "write only if the key is absent or has another `value`"},
	{"if-at-least", txn.AtLeast, "write only if the key is at least this `integer`; an absent key is 0"},
	{"if-at-most", txn.AtMost, "write only if the key is at most this `integer`; an absent key is 0"},
	{"if-revision", "", "write only if the key has this `revision`"},
}

func (f *writeFlags) register(cmd *cobra.Command) {
	f.dataFlags.register(cmd)
	flags := cmd.Flags()
	for _, c := range conditionFlags {
		flags.Func(c.name, c.usage, func(operand string) error {
			f.addCondition(c.name, c.operator+operand)
			return checkOperand(c.operator, operand)
		})
	}
	for _, c := range [][2]string{{"absent", "does not exist"}, {"present", "exists"}} {
		flags.BoolFunc("if-"+c[0], "write only if the key "+c[1], func(value string) error {
			f.addCondition("if-"+c[0], c[0])
			if value != "true" {
				return errors.New("the flag takes no value")
			}
			return nil
		})
	}
	flags.Func("if-key", "apply the conditions after this flag to another `key`", func(key string) error {
		if f.unusedKey {
			return errUnusedKey
		}
		f.key, f.unusedKey = &key, true
		return nil
	})
}

var errUnusedKey = errors.New("a condition such as --if-value must follow each --if-key")

// checkOperand validates the argument of a flag in conditionFlags.
func checkOperand(operator, operand string) error {
	if operator == "" {
		_, err := katakv.ParseRevision(operand)
		return err
	}
	_, invalid := txn.Compare(operator, []byte(operand))
	if invalid != nil {
		return errors.New(invalid.Message)
	}
	return nil
}

func (f *writeFlags) addCondition(flag, word string) {
	f.conditions, f.unusedKey = append(f.conditions, writeCondition{f.key, flag, word}), false
}

// writeIf sends a command that writes keys, in a transaction if the flags have conditions.
func (f *writeFlags) writeIf(ctx context.Context, keys []string, command ...any) (client.Value, error) {
	if f.unusedKey {
		return client.Value{}, usagef("%v", errUnusedKey)
	}
	if len(f.conditions) == 0 {
		return f.write(ctx, command...)
	}
	conditions := f.conditionsOn(keys)
	args := []any{"KATA", "TRANSACTION", keys[0], "ROLLBACK", len(conditions)}
	for _, c := range conditions {
		args = append(args, *c.key, c.word)
	}
	replies, err := f.write(ctx, slices.Concat(args, []any{len(command)}, command)...)
	switch {
	case err != nil:
		return replies, explainRollback(err, conditions)
	case len(replies.Elems) != 1:
		return replies, fmt.Errorf("unexpected reply: %v", replies)
	}
	return replies.Elems[0], nil
}

// conditionsOn returns the conditions of a write of some keys, each with its key.
func (f *writeFlags) conditionsOn(keys []string) (all []writeCondition) {
	for _, c := range f.conditions {
		if c.key != nil {
			all = append(all, c)
			continue
		}
		for i := range keys {
			all = append(all, writeCondition{&keys[i], c.flag, c.word})
		}
	}
	return all
}

// explainRollback returns the error of the only command of a transaction, or one that names the flag and the key of a
// failed condition. It returns any other error unchanged.
func explainRollback(err error, conditions []writeCondition) error {
	reply, isReply := errors.AsType[*client.ReplyError](err)
	if !isReply {
		return err
	}
	reason, ok := rollback.Parse(reply.Text)
	switch {
	case !ok || reason.Condition > len(conditions):
		return err
	case reason.Cause != nil:
		return reason.Cause
	case reason.Condition == 0:
		return err
	}
	failed := conditions[reason.Condition-1]
	return fmt.Errorf("--%s does not hold for the key %q: nothing was changed", failed.flag, *failed.key)
}
