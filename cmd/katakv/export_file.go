package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/redisdata/exporter"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
)

// exportRequestTimeout bounds the requests of an RDB export that carry no data.
const exportRequestTimeout = 20 * time.Second

// runFile exports a consistent snapshot of the cluster in RDB format to name: a file, a pipe, or "-" for standard
// output.
func (f *exportFlags) runFile(ctx context.Context, name string, c keycopy.Config) error {
	if f.follow || f.switchOver {
		return usagef("--follow and --switch require a server URL, not a file")
	}
	write, label := f.writeFile, name
	switch {
	case namesStream(name, f.stdout):
		stdout := f.stdout
		if isTerminal(stdout) {
			return usagef("standard output is a terminal: redirect it, and run kubectl or docker exec without -t")
		}
		f.stdout, label = f.stderr, "standard output" // the summary must not follow the data
		write = func(ctx context.Context, _ string, s exporter.Snapshots, c keycopy.Config) (exporter.File, error) {
			return writeStream(ctx, stdout, s, c)
		}
	case isPipe(name):
		write = writePipe
	}
	snapshots := func() (backup.SnapshotSource, error) {
		cluster, err := findSnapshotSource(ctx, f.addrs)
		cluster.Rate, cluster.SharedRate = c.Rate, true
		return cluster, err
	}
	e, err := write(ctx, name, snapshots, c)
	if err != nil {
		return f.report(nil, e.Progress, err)
	}
	f.display.end()
	e.Name = name
	if f.asJSON {
		return writeJSON(f.stdout, e)
	}
	_, err = fmt.Fprintf(f.stdout, "Wrote %s: %s, %d bytes, consistent snapshot at %s\n",
		label, english.Count(e.Keys, "key"), e.Size, e.SnapshotTime.Format(time.RFC3339))
	return err
}

// writeFile exports to a regular file, which it replaces only with --overwrite.
func (f *exportFlags) writeFile(
	ctx context.Context, name string, snapshots exporter.Snapshots, c keycopy.Config,
) (exporter.File, error) {
	if _, err := os.Stat(name); !f.overwrite && !errors.Is(err, fs.ErrNotExist) {
		return exporter.File{}, fmt.Errorf("%s exists: --overwrite replaces it", name)
	}
	return exporter.WriteFile(ctx, name, snapshots, c)
}

// writePipe exports to a named pipe or a device.
func writePipe(
	ctx context.Context, name string, snapshots exporter.Snapshots, c keycopy.Config,
) (exporter.File, error) {
	pipe, err := openPipe(ctx, name, os.O_WRONLY)
	if err != nil {
		return exporter.File{}, err
	}
	e, err := writeStream(ctx, pipe, snapshots, c)
	return e, cmp.Or(err, pipe.Close())
}

// writeStream exports to an output that cannot be rewound.
func writeStream(
	ctx context.Context, out io.Writer, snapshots exporter.Snapshots, c keycopy.Config,
) (exporter.File, error) {
	e, err := exporter.WriteStream(ctx, out, spoolDir(), snapshots, c)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" {
		err = fmt.Errorf("%w: set TMPDIR to a directory with room for the largest collection", err)
	}
	if err != nil && e.Size > 0 {
		err = fmt.Errorf("%w. The output is incomplete: run the command again", err)
	}
	return e, err
}

// spoolDir returns the directory for the temporary files of an export to a stream. A container with a read-only root
// has no temporary directory, but the node's data directory is writable.
func spoolDir() string {
	if unix.Access(os.TempDir(), unix.W_OK) == nil {
		return os.TempDir()
	}
	return cmp.Or(os.Getenv(config.EnvName("data")), os.TempDir())
}

// findSnapshotSource finds the HTTP port of a node from the given plain ports, and returns a client that reads a
// consistent snapshot there for an RDB export.
func findSnapshotSource(ctx context.Context, plainAddrs []string) (adminapi.BackupClient, error) {
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.HTTP}, TLS: accessOf(ctx).tls, Tunnel: true}
	failure := errors.New("a snapshot needs the HTTP ports of the nodes, or the plain port of one: " +
		"check --addr, and run the export where it can reach them")
	for i, found := range resolver.ResolveAll(ctx, plainAddrs) {
		if found.Tunneled {
			found.Address = adminapi.UseRedisPort(ctx, found.Address)
		} else if found.Address == plainAddrs[i] { // the resolver has found no HTTP port
			continue
		}
		client := adminapi.BackupClient{Address: found.Address, Timeout: exportRequestTimeout}
		_, err := client.Look(ctx)
		if refused, _ := adminapi.Refused(err); !refused { // the export retries other errors, such as an election
			return client, nil
		}
		failure = err
	}
	return adminapi.BackupClient{}, failure
}
