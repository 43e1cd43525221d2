// Bank transfers money between two accounts, which may be in different shards. Concurrent transfers never overdraw an
// account or change the total.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strconv"
	"strings"

	"github.com/katakv/katakv/client"
)

const openingBalance = "100"

func main() {
	addrs := flag.String("addr", "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203", "cluster ports")
	from := flag.String("from", "account:alice", "key of the account to debit")
	to := flag.String("to", "account:bob", "key of the account to credit")
	amount := flag.Int64("amount", 30, "amount to transfer")
	flag.Parse()
	if *amount <= 0 {
		log.Fatal("-amount must be positive")
	}

	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: strings.Split(*addrs, ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	for _, account := range []string{*from, *to} {
		if _, err := c.SetIf(ctx, account, []byte(openingBalance), client.IfAbsent()); err != nil {
			log.Fatal(err)
		}
	}
	if err := transfer(ctx, c, *from, *to, *amount); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("transferred %d from %s to %s\n", *amount, *from, *to)
}

// transfer commits only if the debited account has not changed since it was read, and otherwise starts over.
func transfer(ctx context.Context, c *client.Client, from, to string, amount int64) error {
	for {
		funds, source, err := balance(ctx, c, from)
		if err != nil {
			return err
		}
		if funds < amount {
			return fmt.Errorf("insufficient funds: %s has %d", from, funds)
		}

		var b client.Batch
		b.IncrBy(from, -amount)
		b.IncrBy(to, amount) // if this fails, the debit is rolled back
		if committed, err := c.Transact(ctx, &b, source); committed || err != nil {
			return err
		}
	}
}

// balance returns an account's balance, and the condition that it has not changed since.
func balance(ctx context.Context, c *client.Client, account string) (int64, client.Unchanged, error) {
	record, err := c.GetRecord(ctx, account)
	if err != nil {
		return 0, client.Unchanged{}, err
	}
	funds, err := strconv.ParseInt(string(record.Value), 10, 64)
	return funds, client.Unchanged{Key: account, Revision: record.Revision}, err
}
