package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/katakv/katakv/client"
)

// The hash tag keeps a user's keys together, in key order.
func ExampleCommands_Range() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for number, item := range []string{"tea", "milk", "honey"} {
		if err := c.Set(ctx, fmt.Sprintf("{user1}:order:%04d", number), []byte(item)); err != nil {
			log.Fatal(err)
		}
	}

	orders := client.Prefix("{user1}:order:")
	for entry, err := range c.Range(ctx, orders.Reverse().Limit(2)) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s %s\n", entry.Key, entry.Value)
	}
	fmt.Println(c.DeleteRange(ctx, orders))
	// Output:
	// {user1}:order:0002 honey
	// {user1}:order:0001 milk
	// 3 <nil>
}
