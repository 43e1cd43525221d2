package lock_test

import (
	"context"
	"io"
	"log"
	"os"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/internal/placement"
)

// connect starts a node in this process, and returns its client. Examples cannot use package katakvtest, which needs a
// test.
func connect() (c *client.Client, stop func()) {
	const anyPort = "127.0.0.1:0"
	dir, err := os.MkdirTemp("", "katakv-lock-")
	if err != nil {
		log.Fatal(err)
	}
	cfg := config.Default()
	cfg.Data, cfg.Cores, cfg.MemoryBytes = dir, 1, config.MinMemoryBytes
	cfg.Listen = config.Addresses{Peer: anyPort, Cluster: anyPort, Plain: anyPort, HTTP: anyPort}
	ctx, cancel := context.WithCancel(context.Background())
	ready, stopped := make(chan string, 1), make(chan struct{})
	go func() {
		defer close(stopped)
		err := daemon.RunEmbedded(ctx, cfg, io.Discard, func(a placement.Addresses) { ready <- a.Cluster })
		if err != nil {
			log.Fatal(err)
		}
	}()
	c, err = client.Open(ctx, client.Config{Addresses: []string{<-ready}})
	if err != nil {
		log.Fatal(err)
	}
	return c, func() {
		c.Close()
		cancel()
		<-stopped
		_ = os.RemoveAll(dir) // a leftover temporary directory affects no example
	}
}
