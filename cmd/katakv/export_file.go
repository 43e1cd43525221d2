package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/exporter"
	"github.com/katakv/katakv/internal/ops/keycopy"
)

const (
	// exportRequestTimeout bounds the requests of an RDB export that carry no data.
	exportRequestTimeout = 20 * time.Second
	// exportProgressInterval is how often an RDB export reports its progress.
	exportProgressInterval = 200 * time.Millisecond
)

// noSnapshotError says why a cluster cannot send a consistent snapshot to this machine.
type noSnapshotError struct{ reason string }

// Error returns the reason.
func (e *noSnapshotError) Error() string { return e.reason }

// exportedFile is the result of an RDB export.
type exportedFile struct {
	keycopy.Progress
	File      string `json:"file"`
	FileBytes int64  `json:"fileBytes"`
	// SnapshotTime is zero if the file is not a consistent snapshot.
	SnapshotTime time.Time `json:"snapshotTime,omitzero"`
}

func (e *exportedFile) report(stdout io.Writer, asJSON bool) error {
	if asJSON {
		return writeJSON(stdout, e)
	}
	snapshot := "not a consistent snapshot"
	if !e.SnapshotTime.IsZero() {
		snapshot = "consistent snapshot at " + e.SnapshotTime.Format(time.RFC3339)
	}
	_, err := fmt.Fprintf(stdout, "Wrote %s: %d keys, %d bytes, %s\n", e.File, e.Keys, e.FileBytes, snapshot)
	return err
}

// writeRDB writes a consistent snapshot of the cluster to file. If the cluster is too old for that, or only its plain
// ports can be reached, it warns and reads the keys one by one.
func writeRDB(ctx context.Context, file *os.File, plainAddrs []string, c keycopy.Config) (exportedFile, error) {
	result, err := writeSnapshotRDB(ctx, file, plainAddrs, &c)
	unavailable, ok := errors.AsType[*noSnapshotError](err)
	if !ok {
		return result, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return result, err
	}
	if err := file.Truncate(0); err != nil {
		return result, err
	}
	progress, err := exporter.ScanToRDB(ctx, file, c)
	if err == nil {
		c.OnNote(inconsistentWarning("file", unavailable.reason))
	}
	return exportedFile{Progress: progress}, err
}

func writeSnapshotRDB(
	ctx context.Context, file *os.File, plainAddrs []string, c *keycopy.Config,
) (exportedFile, error) {
	cluster, err := findSnapshotSource(ctx, plainAddrs)
	if err != nil {
		return exportedFile{}, err
	}
	cluster.Rate, cluster.SharedRate = c.Rate, true
	var reported time.Time
	exported, err := backup.ExportRDB(ctx, file, cluster, backup.ExportOptions{
		OnRetry: func(err error) { c.OnNote(fmt.Sprintf("The export restarts: %v", err)) },
		OnProgress: func(e backup.Exported) {
			if time.Since(reported) >= exportProgressInterval {
				reported = time.Now()
				c.OnProgress(exportProgress(e))
			}
		},
	})
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" && ctx.Err() == nil {
		return exportedFile{}, &noSnapshotError{
			fmt.Sprintf("a snapshot needs the HTTP ports of all nodes (%v). %s", failed, openHTTPAdvice),
		}
	}
	for _, sentence := range exported.LeftOut {
		c.OnNote("LEFT OUT: " + sentence)
	}
	return exportedFile{Progress: exportProgress(exported), SnapshotTime: exported.Time.UTC()}, err
}

const openHTTPAdvice = "Run the export where it can reach them, or stop the writers first"

// findSnapshotSource returns a client for the HTTP port of the first node that answers there.
func findSnapshotSource(ctx context.Context, plainAddrs []string) (adminapi.BackupClient, error) {
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.HTTP}, TLS: accessOf(ctx).tls}
	var failure error = &noSnapshotError{
		"a snapshot needs nodes of this release, and their HTTP ports. " + openHTTPAdvice,
	}
	for i, found := range resolver.ResolveAll(ctx, plainAddrs) {
		if found.Address == plainAddrs[i] {
			continue
		}
		client := adminapi.BackupClient{Address: found.Address, Timeout: exportRequestTimeout}
		cluster, err := client.Look(ctx)
		if err == nil && cluster.FeatureLevel < feature.Level11 {
			return client, &noSnapshotError{levelReason(cluster.FeatureLevel)}
		}
		if refused, _ := adminapi.Refused(err); !refused { // the export retries other errors, such as an election
			return client, nil
		}
		failure = err
	}
	return adminapi.BackupClient{}, failure
}

func exportProgress(e backup.Exported) keycopy.Progress {
	return keycopy.Progress{Phase: keycopy.PhaseCopying, Done: e.Keys, Keys: e.Keys, Bytes: e.Bytes}
}
