package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
)

// reading has the flags that say how fresh a read must be. The zero value stands for the cluster's default.
type reading struct {
	consistency string // arguments of KATA CONSISTENCY
	session     string // a session token
}

func (r *reading) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.consistency, "consistency", "",
		`read level: "strong", "strong replica", "session", "bounded AGE" or "eventual" (default: the cluster's)`)
	cmd.Flags().StringVar(&r.session, "session", "",
		`session token from KATA SESSION or Kata-Session; makes "session" the default read level`)
}

// choose applies --session and --consistency to a connection. A session token without --consistency selects the read
// level "session", so that the read reflects the writes in the token.
func (r *reading) choose(ctx context.Context, conn *client.Conn) error {
	level := strings.Fields(r.consistency)
	if r.session != "" {
		if _, err := conn.Do(ctx, "KATA", "SESSION", r.session); err != nil {
			return err
		}
		if len(level) == 0 {
			level = []string{"session"}
		}
	}
	if len(level) == 0 {
		return nil
	}
	command := []any{"KATA", "CONSISTENCY"}
	for _, word := range level {
		command = append(command, word)
	}
	_, err := conn.Do(ctx, command...)
	return err
}
