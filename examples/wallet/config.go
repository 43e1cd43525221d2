package main

import (
	"context"
	"log"
	"strconv"
	"sync"

	"github.com/katakv/katakv/client"
)

const (
	maxTransferKey     = "config/max-transfer"
	defaultMaxTransfer = 1000
)

// followConfig keeps s.maxTransfer up to date, until ctx ends or the watch fails for good. It closes configured once it
// has the present value.
func (s *service) followConfig(ctx context.Context, configured chan<- struct{}) error {
	s.maxTransfer.Store(defaultMaxTransfer)
	announce := sync.OnceFunc(func() { close(configured) })
	for event, err := range s.store.WatchKey(ctx, maxTransferKey) {
		if err != nil {
			return err
		}
		switch event.Kind {
		case client.EventSet:
			limit, err := strconv.ParseInt(string(event.Value), 10, 64)
			if err != nil {
				log.Printf("ignoring %s: %v", event.Key, err)
				continue
			}
			s.maxTransfer.Store(limit)
		case client.EventDeleted:
			s.maxTransfer.Store(defaultMaxTransfer)
		case client.EventSynced:
			announce()
		case client.EventInterrupted:
			log.Printf("the configuration may be stale until the watch resumes: %v", event.Cause)
		}
	}
	return nil
}
