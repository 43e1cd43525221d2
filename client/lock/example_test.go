package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/client/lock"
)

// A guarded transaction commits only while its holder has the lock.
func Example() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()

	l, err := lock.Acquire(ctx, c, "locks/report", lock.Options{})
	if err != nil {
		log.Fatal(err)
	}
	publish := func(report string) error {
		var b client.Batch
		l.Guard(&b)
		b.Set("report", []byte(report))
		_, err := c.Transact(ctx, &b)
		return err
	}
	fmt.Println("while held:", publish("first"))
	fmt.Println("release:", l.Release(ctx))
	fmt.Println("rejected afterwards:", errors.Is(publish("second"), client.ErrConditionFailed))
	// Output:
	// while held: <nil>
	// release: <nil>
	// rejected afterwards: true
}

// In an election, the holder of the lock is the leader.
func ExampleObserve() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()

	term, err := lock.Acquire(ctx, c, "leader", lock.Options{Name: "worker-1"})
	if err != nil {
		log.Fatal(err)
	}
	for leader, err := range lock.Observe(ctx, c, "leader") {
		if err != nil {
			log.Fatal(err)
		}
		if !leader.IsHeld() {
			fmt.Println("nobody leads")
			break
		}
		fmt.Println(leader.Name, "leads")
		fmt.Println("resign:", term.Release(ctx))
	}
	// Output:
	// worker-1 leads
	// resign: <nil>
	// nobody leads
}
