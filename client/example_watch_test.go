package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/katakv/katakv/client"
)

// A watch delivers the present keys, and then their changes.
func ExampleCommands_Watch() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	err = c.Set(ctx, "config/log-level", []byte("debug"))
	if err != nil {
		log.Fatal(err)
	}

	for event, err := range c.Watch(ctx, client.Prefix("config/")) {
		if err != nil {
			log.Fatal(err)
		}
		switch event.Kind {
		case client.EventSet:
			fmt.Printf("%s is %s\n", event.Key, event.Value)
		case client.EventSynced:
			_, err = c.Delete(ctx, "config/log-level")
			if err != nil {
				log.Fatal(err)
			}
		case client.EventDeleted:
			fmt.Printf("%s was deleted\n", event.Key)
			return
		}
	}
	// Output:
	// config/log-level is debug
	// config/log-level was deleted
}
