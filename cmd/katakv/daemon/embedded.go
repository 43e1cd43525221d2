package daemon

import (
	"context"
	"crypto/rand"
	"io"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
)

// RunEmbedded runs the node of `katakv serve --single` inside another program, until ctx ends or the node fails. Unlike
// [Run], it leaves the process alone: its garbage collector, signals, user, standard logger and service manager. It
// calls ready once commands work, and writes the node's log to log.
func RunEmbedded(ctx context.Context, settings config.Config, log io.Writer, ready func(placement.Addresses)) error {
	settings.Single = true
	cfg := &Config{
		Config: settings, Version: "embedded", embedded: true,
		NewCluster: &bootstrap.Options{Cluster: bootstrap.NewClusterID(rand.Reader), TokenKey: auth.NewTokenKey()},
	}
	out := newOutput(io.Discard, log, &cfg.Config)
	defer out.Stderr.Flush()
	ports, err := listen(cfg)
	if err != nil {
		return err
	}
	defer ports.close()
	err = ports.secure(ctx, cfg, out.Logger)
	if err != nil {
		return err
	}
	cfg.reportReady = func() { ready(ports.advertised) }
	return serve(ctx, cfg, ports, native{cfg, out.Logger}, out)
}
