package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/switchover"
)

// switchedOver is the output of --json.
type switchedOver struct {
	Follow       string  `json:"follow"`
	PauseSeconds float64 `json:"pauseSeconds"`
}

func newSwitchoverCommand() *cobra.Command {
	var f roleFlags
	var s switchover.Switchover
	cmd := &cobra.Command{
		Use:   "switchover",
		Short: "Swap the roles of a primary and its standby without data loss",
		Long: `Make the primary read-only, wait for the standby at --addr to catch up, and swap their roles. No
base copy is needed. Afterwards, point clients at the new primary.

This machine must reach the HTTP ports of both clusters with the same user and TLS flags. If the
standby does not catch up within --max-pause, the primary becomes writable again. If the command is
interrupted, run it again.`,
		Example: `  katakv switchover --addr standby1:7400
  katakv switchover --addr standby1:7400 --follow katakvs://replicator@standby.example.com:7300`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.Standby, s.Force, s.Timeout = f.node.address(), f.force, f.node.timeout
			s.Warn = func(message string) { cmd.PrintErrln("katakv: " + message) }
			s.Resolve = func(ctx context.Context, given []string) []string {
				addresses, _ := resolveAddresses(ctx, cmd.ErrOrStderr(), f.node.addr.resolver, given)
				return addresses
			}
			pause, err := s.Run(cmd.Context())
			if err != nil {
				return err
			}
			text := "Switched over: the cluster at " + s.Standby + " is the primary. Move clients there.\n" +
				"The old primary is a standby of " + s.Follow + "."
			if pause > 0 {
				text += fmt.Sprintf("\nWrites were rejected for %v. None was lost.", pause.Round(10*time.Millisecond))
			}
			return f.report(cmd, switchedOver{s.Follow, pause.Seconds()}, text)
		},
	}
	f.add(cmd, "proceed even if users, scripts, functions or size limits were not replicated")
	flags := cmd.Flags()
	flags.StringVar(&s.Primary, "primary", "", "any client port of the primary (default: from the standby's setting)")
	flags.StringVar(&s.Follow, "follow", "",
		"URL by which the old primary reaches the new one (default: its plain ports)")
	flags.DurationVar(&s.MaxPause, "max-pause", 15*time.Second,
		"maximum time to block writes while the standby catches up")
	f.node.addr.resolver.Tunnel = false // the Redis port changes no roles
	return cmd
}
