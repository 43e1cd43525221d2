package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/ops/keycopy"
)

// copyFlags are the flags that imports and exports have in common. Each command registers those whose help differs.
type copyFlags struct {
	addrs          []string
	switchOver     bool
	writersStopped bool
	withoutRefused bool
	overwrite      bool
	yes            bool
	rate           string
	statePath      string
	restart        bool
	redis          redisFlags
	giveUpAfter    time.Duration
	asJSON         bool

	stdin io.Reader // answers the question of --overwrite
}

// register adds the flags whose help is the same.
func (f *copyFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVarP(&f.yes, "yes", "y", false, "with --overwrite: delete keys without a confirmation prompt")
	f.redis.register(cmd)
	flags.DurationVar(&f.giveUpAfter, "give-up-after", keycopy.DefaultGiveUpAfter,
		"fail after this long without progress")
	positive(flags, "give-up-after")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
}

// ending returns how a copy with --switch ends; nil: it has no such end.
func (f *copyFlags) ending() *keycopy.Switch {
	if !f.switchOver {
		return nil
	}
	return &keycopy.Switch{WritersStopped: f.writersStopped, WithoutRefused: f.withoutRefused}
}
