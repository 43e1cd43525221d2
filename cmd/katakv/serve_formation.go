package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
)

// formation returns the options of the cluster that an empty node creates automatically, alone or with --peers: initial
// settings, a random id and the first password. It returns nil if the node is not configured to create one.
func formation(cfg *config.Config) (*bootstrap.Options, error) {
	if cfg.Formation.Peers == "" && !cfg.FormsAlone() {
		return nil, nil
	}
	options, err := parseInitialSettings(cfg.Formation.Settings)
	if err == nil {
		options.Peers, options.Cluster = cfg.JoinPeers(), bootstrap.NewClusterID(rand.Reader)
		options.TokenKey = auth.NewTokenKey()
		// Plan with placeholder nodes, only to reject invalid settings at startup and not when the peers have met.
		_, err = bootstrap.Plan(make([]placement.Node, max(1, len(options.Peers))), options)
	}
	if err != nil {
		return nil, fmt.Errorf("initial-settings: %s", err.Error()) // not wrapped: it is no usage error here
	}
	options.Listed = cfg.Listed()
	// Such nodes get the cluster that one of them would have grown into.
	if cfg.FindsItself() || cfg.Listed() && cfg.Redis != nil {
		options.Shards = cmp.Or(options.Shards, bootstrap.AutoShards)
		options.FirstAlone = options.Replicas == 0 && len(options.Peers) < bootstrap.DefaultReplicas
	}
	initial, err := tlsconfig.ReadNewPassword("initial-password-file", cfg.Formation.PasswordFile)
	if err != nil {
		return nil, err
	}
	options.User = auth.InitialUser(cmp.Or(initial, cfg.DefaultPassword()))
	return &options, nil
}

// parseInitialSettings parses the setting initial-settings, NAME=VALUE,... It treats the pairs as flags of 'katakv
// cluster create', so that both accept the same names and values.
func parseInitialSettings(text string) (bootstrap.Options, error) {
	var settings settingsFlags
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	settings.add(flags)
	for pair := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == ',' }) {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok || flags.Lookup(name) == nil {
			var names []string
			flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
			return bootstrap.Options{}, fmt.Errorf("%q is not NAME=VALUE with one of %s", pair,
				strings.Join(names, ", "))
		}
		if err := flags.Set(name, value); err != nil {
			return bootstrap.Options{}, err
		}
	}
	return settings.check()
}
