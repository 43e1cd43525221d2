package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/exporter"
	"github.com/katakv/katakv/internal/ops/keycopy"
)

// exportRequestTimeout bounds the requests of an RDB export that carry no data.
const exportRequestTimeout = 20 * time.Second

// runFile exports the cluster to the RDB file name, which it replaces only with --overwrite. The file is a consistent
// snapshot if the nodes can provide one through their HTTP ports. Otherwise the keys are read one by one, and the user
// is warned.
func (f *exportFlags) runFile(ctx context.Context, name string, c keycopy.Config) error {
	if f.follow || f.switchOver {
		return usagef("--follow and --switch require a server URL, not a file")
	}
	if _, err := os.Stat(name); !f.overwrite && !errors.Is(err, fs.ErrNotExist) {
		return f.report(nil, keycopy.Progress{}, fmt.Errorf("%s exists: --overwrite replaces it", name))
	}
	snapshots := func() (backup.SnapshotSource, error) {
		cluster, err := findSnapshotSource(ctx, f.addrs)
		cluster.Rate, cluster.SharedRate = c.Rate, true
		return cluster, err
	}
	e, err := exporter.WriteFile(ctx, name, snapshots, c)
	if err != nil {
		return f.report(nil, e.Progress, err)
	}
	if e.NoSnapshot != "" {
		c.OnNote(inconsistentWarning("file", e.NoSnapshot.Error()))
	}
	f.display.end()
	if f.asJSON {
		return writeJSON(f.stdout, e)
	}
	snapshot := "not a consistent snapshot"
	if !e.SnapshotTime.IsZero() {
		snapshot = "consistent snapshot at " + e.SnapshotTime.Format(time.RFC3339)
	}
	_, err = fmt.Fprintf(f.stdout, "Wrote %s: %s, %d bytes, %s\n",
		e.Name, english.Count(e.Keys, "key"), e.Size, snapshot)
	return err
}

// findSnapshotSource finds the HTTP port of a node from the given plain ports, and returns a client that reads a
// consistent snapshot there for an RDB export. It returns an [exporter.NoSnapshotError] if no HTTP port is found or the
// cluster's feature level is too low; the export then reads the keys one by one.
func findSnapshotSource(ctx context.Context, plainAddrs []string) (adminapi.BackupClient, error) {
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.HTTP}, TLS: accessOf(ctx).tls, Tunnel: true}
	var failure error = exporter.NoSnapshotError(
		"a snapshot needs nodes of this release, and their HTTP ports. " + exporter.UnreachableAdvice)
	for i, found := range resolver.ResolveAll(ctx, plainAddrs) {
		if found.Tunneled {
			found.Address = adminapi.UseRedisPort(ctx, found.Address)
		} else if found.Address == plainAddrs[i] { // the resolver has found no HTTP port
			continue
		}
		client := adminapi.BackupClient{Address: found.Address, Timeout: exportRequestTimeout}
		cluster, err := client.Look(ctx)
		if err == nil && cluster.FeatureLevel < feature.ConsistentSnapshots {
			return client, exporter.NoSnapshotError(levelReason(cluster.FeatureLevel))
		}
		if refused, _ := adminapi.Refused(err); !refused { // the export retries other errors, such as an election
			return client, nil
		}
		if failure = err; found.Tunneled { // the user may still be able to read the keys one by one
			failure = exporter.NoSnapshotError(err.Error())
		}
	}
	return adminapi.BackupClient{}, failure
}
