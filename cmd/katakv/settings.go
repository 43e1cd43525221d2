package main

import (
	"errors"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/ops/bootstrap"
)

// settingsFlags are the flags for the settings with which a cluster is created.
type settingsFlags struct {
	settings bootstrap.Options // without Peers
	maxValue string
}

// add registers the flags for a new cluster's settings, which 'katakv cluster create', 'katakv up' and the node setting
// initial-settings share. Zero stands for the default, so [positive] rejects an explicit zero.
func (f *settingsFlags) add(flags *pflag.FlagSet) {
	s := &f.settings
	flags.Var((*shardsValue)(&s.Shards), "shards", "`number` of data shards, or auto: one, split on demand "+
		"(default auto for one node, else 12 or four per node, whichever is more)")
	flags.IntVar(&s.Replicas, "replicas", 0, "replication factor (default 3, or the number of nodes if fewer)")
	flags.StringVar(&f.maxValue, "max-value-bytes", "",
		"maximum value size, up to 64MiB (default 64MiB)")
	flags.TextVar(&s.Consistency, "consistency", katakv.Consistency{},
		"default read `level`: strong, \"strong replica\", session, \"bounded AGE\" or eventual")
	flags.DurationVar(&s.RequestRetention, "request-retention", 0,
		"how long request ids are retained, 1s to 24h (default 10m)")
	flags.TextVar(&s.StrongReads, "strong-reads", s.StrongReads,
		"`method` for strong reads: lease assumes bounded clock drift; read-index contacts a quorum for each "+
			"read (default lease)")
	positive(flags, "shards", "replicas", "request-retention")
}

// shardsValue is the value of --shards: a number, or auto.
type shardsValue int

// Set implements pflag.Value. It parses --shards: a number, or "auto".
func (v *shardsValue) Set(text string) error {
	if text == "auto" {
		*v = bootstrap.AutoShards
		return nil
	}
	n, err := strconv.ParseInt(text, 0, 0)
	if err != nil {
		return errors.New("it must be a number, or auto")
	}
	// A negative number could be mistaken for bootstrap.AutoShards. It becomes zero, which [positive] rejects.
	*v = shardsValue(max(n, 0))
	return nil
}

// String implements pflag.Value.
func (v *shardsValue) String() string {
	if *v == bootstrap.AutoShards {
		return "auto"
	}
	return strconv.Itoa(int(*v))
}

// Type implements pflag.Value.
func (*shardsValue) Type() string { return "int" }

// check validates the flags for a new cluster's settings, and returns them as bootstrap options. A zero value means the
// default.
func (f *settingsFlags) check() (bootstrap.Options, error) {
	s := f.settings
	var err error
	if s.MaxValueBytes, err = parseMaxValue(f.maxValue); err != nil {
		return s, err
	}
	if kept := s.RequestRetention; kept != 0 && (kept < katakv.MinRequestRetention ||
		kept > katakv.MaxRequestRetention ||
		kept%time.Millisecond != 0) {
		return s, usagef("request-retention: %v is not between %v and %v in whole milliseconds",
			kept, katakv.MinRequestRetention, katakv.MaxRequestRetention)
	}
	return s, nil
}

// parseMaxValue reads a value limit. It returns zero, which means the default, for an empty text.
func parseMaxValue(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	n, err := bytesize.Parse(text)
	if err != nil {
		return 0, usagef("max-value-bytes: %w", err)
	}
	if n < 1 || n > katakv.MaxValueBytes {
		return 0, usagef("max-value-bytes: %s is not between 1B and %s", text, bytesize.Format(katakv.MaxValueBytes))
	}
	return int(n), nil
}
