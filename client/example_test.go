package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

func Example() {
	startCluster() // three nodes on this machine; addresses are their cluster ports
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if err := c.Set(ctx, "user:101", []byte("Alice")); err != nil {
		log.Fatal(err)
	}
	value, err := c.Get(ctx, "user:101")
	fmt.Printf("%s, %v\n", value, err)

	// An absent key is no error.
	value, err = c.Get(ctx, "user:102")
	fmt.Println(value == nil, err)

	// A count is exact, also when the leader dies meanwhile: the client sends it again under its request id.
	hits, err := c.IncrBy(ctx, "hits", 2)
	fmt.Println(hits, err)
	// Output:
	// Alice, <nil>
	// true <nil>
	// 2 <nil>
}

// A lock that expires with nobody's help needs a lease; one that is only ever held by who can name its revision needs
// compare-and-set.
func ExampleCommands_SetIf() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	mine, err := c.SetIf(ctx, "printer", []byte("me"), client.IfAbsent())
	fmt.Println(mine.Applied, err)
	yours, err := c.SetIf(ctx, "printer", []byte("you"), client.IfAbsent())
	fmt.Println(yours.Applied, yours.Revision == mine.Revision, err)

	record, err := c.GetRecord(ctx, "printer")
	fmt.Printf("%s %v %v\n", record.Value, record.Revision == mine.Revision, err)
	gone, err := c.DeleteIf(ctx, "printer", client.IfRevision(mine.Revision))
	fmt.Println(gone.Applied, err)
	// Output:
	// true <nil>
	// false true <nil>
	// me true <nil>
	// true <nil>
}

// A lock that its holder may lose: it expires by itself, and only who has it gives it back.
func ExampleExpireIn() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	lock, err := c.With(client.ExpireIn(time.Minute)).SetIf(ctx, "lock:printer", []byte("me"), client.IfAbsent())
	fmt.Println(lock.Applied, err)

	record, err := c.GetRecord(ctx, "lock:printer")
	fmt.Println(time.Until(record.ExpiresAt).Round(time.Minute), err)

	released, err := c.DeleteIf(ctx, "lock:printer", client.IfRevision(lock.Revision))
	fmt.Println(released.Applied, err)
	// Output:
	// true <nil>
	// 1m0s <nil>
	// true <nil>
}

// A transaction depends on what was read before: if that has changed meanwhile, read again.
func ExampleCommands_Transact() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "user1:credit", []byte("10")); err != nil {
		log.Fatal(err)
	}

	for done := false; !done; {
		credit, err := c.GetRecord(ctx, "user1:credit")
		if err != nil {
			log.Fatal(err)
		}
		if string(credit.Value) == "0" {
			log.Fatal("nothing is left")
		}
		var b client.Batch
		left := b.IncrBy("user1:credit", -3)
		b.Append("user1:log", []byte("-3;"))
		if done, err = c.Transact(ctx, &b, client.Unchanged{Key: "user1:credit", Revision: credit.Revision}); err != nil {
			log.Fatal(err)
		}
		if done {
			fmt.Println(left.Value())
		}
	}
	// Output:
	// 7 <nil>
}

// A condition on the balance needs no retry loop, and the request id makes a repeated transfer harmless.
func ExampleBatch_Require() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "alice", []byte("50")); err != nil {
		log.Fatal(err)
	}

	for _, id := range []string{"transfer-1", "transfer-1", "transfer-2"} {
		var b client.Batch
		b.Require("alice", client.IfAtLeast(30))
		left := b.IncrBy("alice", -30)
		b.IncrBy("bob", 30)
		_, err := c.With(client.RequestID(id)).Transact(ctx, &b)
		if failure, ok := errors.AsType[*client.RollbackError](err); ok {
			fmt.Println(failure.Key+":", failure.Err)
			continue
		}
		fmt.Println(left.Value())
	}
	// Output:
	// 20 <nil>
	// 20 <nil>
	// alice: the condition does not hold
}

// Each database has keys of its own, and Keys finds them all.
func ExampleDatabase() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	shop := c.With(client.Database(3))
	if err := shop.MSet(ctx, map[string][]byte{"apples": []byte("5"), "pears": []byte("8"), "till": []byte("0")}); err != nil {
		log.Fatal(err)
	}
	var b client.Batch
	b.IncrBy("apples", -1)
	b.IncrBy("till", 2)
	done, err := shop.Transact(ctx, &b)
	fmt.Println(done, err)

	for key, err := range shop.Keys(ctx, "*p*") {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(key)
	}
	count, err := shop.Count(ctx)
	fmt.Println(count, err)
	// Unordered output:
	// true <nil>
	// apples
	// pears
	// 3 <nil>
}

// A session reads its own writes from whichever replica answers, and its token carries that to another process.
func ExampleSession() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	writer := c.NewSession()
	if err := writer.Set(ctx, "cart:7", []byte("3 apples")); err != nil {
		log.Fatal(err)
	}
	token := writer.Token() // into a cookie, say

	reader, err := c.ParseSession(token) // and where the next request is served
	if err != nil {
		log.Fatal(err)
	}
	value, err := reader.Get(ctx, "cart:7")
	fmt.Printf("%s, %v\n", value, err)
	// Output:
	// 3 apples, <nil>
}

// Who can do with less than the newest value says so for each read, and is told what it got.
func ExampleCommands_With() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "news", []byte("none")); err != nil {
		log.Fatal(err)
	}

	var served []katakv.Served
	recent := c.With(client.Bounded(time.Hour), client.Tell(&served))
	if _, err := recent.Get(ctx, "news"); err != nil {
		log.Fatal(err)
	}
	answer := served[0]
	fmt.Println(answer.Age <= time.Hour, answer.Node != 0)

	newest, err := c.With(client.StrongReplica()).Get(ctx, "news")
	fmt.Printf("%s, %v\n", newest, err)
	// Output:
	// true true
	// none, <nil>
}

// Many commands share a few exchanges, with all nodes at a time.
func ExampleBatch() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	var b client.Batch
	one, two := b.Incr("page:1"), b.IncrBy("page:2", 2)
	name := b.Append("title", []byte("News"))
	if err := c.Run(ctx, &b); err != nil {
		log.Fatal(err)
	}
	n, _ := one.Value()
	m, _ := two.Value()
	length, _ := name.Value()
	fmt.Println(n, m, length)

	counts, err := c.MGet(ctx, "page:1", "page:2", "page:3")
	fmt.Printf("%q %v\n", counts, err)
	// Output:
	// 1 2 4
	// ["1" "2" ""] <nil>
}

// Every error says whether the command took effect.
func ExampleError() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "word", []byte("seven")); err != nil {
		log.Fatal(err)
	}

	_, err = c.Incr(ctx, "word")
	switch {
	case err == nil:
		fmt.Println("applied")
	case errors.Is(err, client.ErrUnknown):
		fmt.Println("perhaps applied: read before going on")
	case errors.Is(err, client.ErrNotApplied):
		fmt.Println("not applied:", err)
	}
	// Output:
	// not applied: INCRBY "word": not applied: ERR value is not an integer or out of range
}

// The request id of a write that must happen once can be kept, so that it can be sent again after a crash.
func ExampleRequestID() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	order := c.With(client.RequestID("order-17"))
	stock, err := order.IncrBy(ctx, "stock", -1)
	fmt.Println(stock, err)
	stock, err = order.IncrBy(ctx, "stock", -1) // as after a restart, in doubt whether it was sent
	fmt.Println(stock, err)
	// Output:
	// -1 <nil>
	// -1 <nil>
}

// Any other command goes the same way.
func ExampleCommands_Do() {
	startCluster()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	answer, err := c.Do(ctx, "SET", "{a}1", "x", "NX", "GET")
	fmt.Println(answer.IsNull(), err)
	answer, err = c.Do(ctx, "MGET", "{a}1", "{a}2")
	fmt.Println(answer, err)
	// Output:
	// true <nil>
	// array of 2 <nil>
}
