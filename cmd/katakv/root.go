package main

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
)

var limitToolHeap = sync.OnceFunc(daemon.LimitToolHeap)

// newRootCommand builds the tree of commands. *began becomes true once cobra has accepted a command line and runs its
// command.
func newRootCommand() (root *cobra.Command, began *bool) {
	began = new(bool)
	root = &cobra.Command{
		Use:   "katakv",
		Short: "A sharded, replicated, durable key-value store that speaks the Redis protocol",
		Long: `KataKV is a distributed key-value store. It shards data over several nodes and replicates each shard with
Raft, so that acknowledged writes survive the failure of a node. It works with existing Redis clients.`,
		Example: `  katakv up                                    # a cluster of three nodes on this machine
  katakv put user:101 Alice
  katakv status
  katakv get user:101 --addr 127.0.0.1:7302    # through any client port of any node`,
		Version:       versionString(),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRun: func(cmd *cobra.Command, _ []string) {
			*began = true
			if cmd.GroupID != "local" { // a node sizes itself
				limitToolHeap()
			}
		},
	}
	root.SetFlagErrorFunc(suggestFlag)
	addGroup(root, "local", "Run nodes:", newServeCommand(), newRedisServerCommand(), newUpCommand(), newTourCommand())
	addGroup(root, "data", "Read and write data:",
		newGetCommand(), newPutCommand(), newDelCommand(), newListCommand(), newIncrCommand(), newWatchCommand(),
		newLockCommand(), newLoadCommand(),
		newImportCommand(), newExportCommand())
	addGroup(root, "cluster", "Manage a cluster:", append(newChangeCommands(),
		newClusterCommand(), newCertCommand(), newStatusCommand(), newTopCommand(), newAuditCommand(),
		newPlanCommand(), newApplyCommand(), newBackupCommand(), newRestoreCommand(), newArchiveCommand(),
		newRecoverCommand(), newShrinkCommand())...)
	addGroup(root, "standby", "Fail over to a standby cluster:",
		newPromoteCommand(), newSwitchoverCommand(), newDemoteCommand())
	root.AddCommand(newBenchCommand(), newChaosCommand(), newHealthCommand(), newManCommand(),
		newRingCommand(), newVersionCommand())
	addUsageToErrors(root)
	return root, began
}

// addUsageToErrors makes cmd and all its subcommands append their usage line to the error for a wrong number
// of arguments.
func addUsageToErrors(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addUsageToErrors(sub)
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return fmt.Errorf("%w\nUsage: %s", err, cmd.UseLine())
			}
			return nil
		}
	}
}

// addGroup adds commands that the help lists under the heading title.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
	}
	root.AddCommand(commands...)
}

// group is the RunE of commands that only have subcommands. It shows the help, or refuses an unknown subcommand.
func group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	if near := config.Nearest(args[0], names); near != "" {
		return usagef("unknown command %q: did you mean %s?", args[0], near)
	}
	return usagef("unknown command %q: use one of %s", args[0], strings.Join(names, ", "))
}

// suggestFlag is cobra's handler for flag errors, which it marks as usage errors. For an unknown flag it adds advice:
// the equivalent of a Redis option, or a flag with a similar name. In a data command the "flag" may be a key or value
// that begins with a dash, so the last resort is to explain "--".
func suggestFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return &usageError{err}
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if advice := redisFlagAdvice(cmd, unknown.GetSpecifiedName()); advice != "" {
		err = fmt.Errorf("%w: %s", err, advice)
	} else if near := config.Nearest(unknown.GetSpecifiedName(), names); near != "" {
		err = fmt.Errorf("%w: did you mean --%s?", err, near)
	} else if cmd.GroupID == "data" {
		err = fmt.Errorf("%w: put a key or value that begins with a dash last, after --, as in 'katakv incr "+
			"stock -- -3'",
			err)
	}
	return &usageError{err}
}
