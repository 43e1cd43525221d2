package katakvtest

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
)

// Node is a running node. Its ports are on the loopback interface.
type Node struct {
	// Client is connected to the cluster port.
	Client *client.Client
	// URL is the base of the HTTP API, such as "http://127.0.0.1:41893".
	URL string
	// RedisAddr is the plain port, "host:port", for clients of a standalone Redis.
	RedisAddr string
	// ClusterAddr is the cluster port, for [client.Config] and for clients of Redis Cluster.
	ClusterAddr string
}

// Start starts a node on free ports, with its data in a temporary directory, and returns once it accepts commands. It
// ends the test if that fails. The test's cleanup closes the client, stops the node and deletes the data. If the test
// has failed, it also prints the node's log.
func Start(t testing.TB) *Node {
	t.Helper()
	addresses := run(t)
	c, err := client.Open(t.Context(), client.Config{Addresses: []string{addresses.Cluster}})
	if err != nil {
		t.Fatalf("katakvtest: %v", err)
	}
	t.Cleanup(c.Close)
	// A new shard needs a moment for its first request, which must not count against a deadline of the test.
	_, err = c.Exists(t.Context(), "")
	if err != nil {
		t.Fatalf("katakvtest: %v", err)
	}
	return &Node{Client: c, URL: "http://" + addresses.HTTP, RedisAddr: addresses.Plain, ClusterAddr: addresses.Cluster}
}

// run runs a node until the test's cleanup, and returns its addresses once it is ready.
func run(t testing.TB) placement.Addresses {
	t.Helper()
	dir := t.TempDir()
	log := createLog(t, filepath.Join(dir, "log"))
	// The test's own context would end before the cleanups that still use the node.
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	ready, stopped := make(chan placement.Addresses, 1), make(chan struct{})
	var failure error
	go func() {
		defer close(stopped)
		failure = daemon.RunEmbedded(ctx, settings(filepath.Join(dir, "data")), log,
			func(addresses placement.Addresses) { ready <- addresses })
	}()
	t.Cleanup(func() {
		stop()
		<-stopped
		if failure != nil {
			t.Errorf("katakvtest: %v", failure)
		}
	})
	select {
	case addresses := <-ready:
		return addresses
	case <-stopped:
		t.Fatal("katakvtest: the node did not start") // the cleanup reports why
		return placement.Addresses{}
	}
}

// settings returns the settings of a node. They do not depend on the environment or on the machine's memory.
func settings(data string) config.Config {
	const anyPort = "127.0.0.1:0"
	cfg := config.Default()
	cfg.Data = data
	cfg.Listen = config.Addresses{Peer: anyPort, Cluster: anyPort, Plain: anyPort, HTTP: anyPort}
	cfg.Sync = node.SyncEverySecond
	cfg.Cores = 1
	cfg.MemoryBytes = config.MinMemoryBytes // the least that has all the usual limits; it is taken on demand
	return cfg
}

// createLog creates the file for the node's log. The test's cleanup closes it, and prints it after a failure.
func createLog(t testing.TB, path string) *os.File {
	t.Helper()
	log, err := os.Create(path)
	if err != nil {
		t.Fatalf("katakvtest: %v", err)
	}
	t.Cleanup(func() {
		_ = log.Close() // an incomplete log is no reason to fail the test
		if t.Failed() {
			text, _ := os.ReadFile(path)
			t.Logf("katakvtest: the node's log:\n%s", text)
		}
	})
	return log
}
