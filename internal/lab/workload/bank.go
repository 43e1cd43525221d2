package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

const (
	// Deposit is the initial balance of each account.
	Deposit = 1000
	// maxAmount is the largest transfer of a [Bank].
	maxAmount = 100
)

// DrawTransfer draws two different accounts and an amount from 1 to limit.
func DrawTransfer(rng *rand.Rand, accounts int, limit int64) (from, to int, amount int64) {
	from = rng.IntN(accounts)
	return from, (from + 1 + rng.IntN(accounts-1)) % accounts, 1 + rng.Int64N(limit)
}

// Bank is a set of accounts between which transactions move money, and logs to which each transaction appends a token.
// Every read of all accounts must find the same total, and the logs must end up with each acknowledged transaction
// once. Its driver must keep a client on one connection until a request fails, because of WATCH.
type Bank struct {
	Accounts, Logs []string
	// AuditOneIn makes one transfer in so many begin with a read of all accounts.
	AuditOneIn int
	// Transfers counts the acknowledged transfers.
	Transfers int

	opened  bool // a client has seen the deposits
	tokens  int
	history check.History // of the logs
	final   []check.Reply // accounts, then logs
}

// Transfer is the [Action] of a bank's clients, which test that transactions are atomic. It moves money between two
// accounts. One call in AuditOneIn first reads all accounts and checks their total. Until a client has seen the initial
// deposits (b.opened), every call makes that read, and creates the accounts if they are absent.
func (b *Bank) Transfer(c *Client, done func()) {
	if b.opened && c.Rand.IntN(b.AuditOneIn) > 0 {
		b.transfer(c, done)
		return
	}
	opened := b.opened // another client may see the deposits while this read is in flight
	c.Send(NoRetry(append(Command{"mget"}, b.Accounts...)), func(r Result) {
		if !r.Applied() {
			done()
			return
		}
		switch err := b.checkBalances(opened, r.Reply.Array); {
		case err != nil:
			c.Fail(err)
			done()
		case b.opened:
			b.transfer(c, done)
		default:
			deposits := Command{"msetnx"}
			for _, account := range b.Accounts {
				deposits = append(deposits, account, strconv.Itoa(Deposit))
			}
			c.Send(NoRetry(deposits), func(Result) { done() })
		}
	})
}

// transfer moves money by increments, or by a read and a write under WATCH.
func (b *Bank) transfer(c *Client, done func()) {
	i, k, amount := DrawTransfer(c.Rand, len(b.Accounts), maxAmount)
	from, to := b.Accounts[i], b.Accounts[k]
	if c.Rand.IntN(2) == 0 {
		by := fmt.Sprint(amount)
		b.commit(c, retryable(Command{"decrby", from, by}, Command{"incrby", to, by}), done)
		return
	}
	step := func(name string, then func(Result)) {
		c.Send(NoRetry(Command{name, from, to}), func(r Result) {
			if !r.Applied() {
				done()
				return
			}
			then(r)
		})
	}
	step("watch", func(Result) {
		step("mget", func(r Result) {
			old, err := parseBalances(r.Reply.Array, 2)
			if err != nil {
				c.Fail(fmt.Errorf("accounts %s and %s: %w", from, to, err))
				done()
				return
			}
			// A retry would use another connection, which watches nothing.
			b.commit(c, NoRetry(
				Command{"set", from, fmt.Sprint(old[0] - amount)}, Command{"set", to, fmt.Sprint(old[1] + amount)},
			), done)
		})
	})
}

// commit executes a transfer's transaction together with an append of a unique token to the client's log key, and
// records the append. The final logs then show whether each transaction took effect exactly once.
func (b *Bank) commit(c *Client, t Request, done func()) {
	b.tokens++
	log, token := b.Logs[c.Number%len(b.Logs)], fmt.Sprintf("%d;", b.tokens)
	t.Commands = append(t.Commands, Command{"append", log, token})
	c.Send(t, func(r Result) {
		switch {
		case !r.Applied():
		case r.Reply.Kind == check.Nil: // a watched key has changed
			r.Outcome = katakv.OutcomeNotApplied
		case len(r.Reply.Array) == len(t.Commands):
			r.Reply = r.Reply.Array[len(t.Commands)-1]
			b.Transfers++
		default:
			c.Fail(fmt.Errorf("transaction %q returned %v", t.Commands, r.Reply))
		}
		op := check.Operation{Client: c.Number, Kind: check.Append, Keys: []string{log}, Values: []string{token}}
		b.history = append(b.history, r.Complete(op))
		done()
	})
}

// parseBalances returns the numbers in replies, of which there must be count.
func parseBalances(replies []check.Reply, count int) ([]int64, error) {
	var balances []int64
	for _, r := range replies {
		if n, err := strconv.ParseInt(r.Bulk, 10, 64); err == nil {
			balances = append(balances, n)
		}
	}
	if len(replies) != count || len(balances) != count {
		return nil, fmt.Errorf("a balance is missing or not a number: %v", replies)
	}
	return balances, nil
}

// checkBalances checks a read of all accounts: transfers are atomic, so the total must equal the initial deposits.
// b.opened records that a read has seen those deposits. opened is its value when this read began; if it is false, all
// accounts may still be absent.
func (b *Bank) checkBalances(opened bool, replies []check.Reply) error {
	exists := func(r check.Reply) bool { return r.Kind != check.Nil }
	if !opened && len(replies) == len(b.Accounts) && !slices.ContainsFunc(replies, exists) {
		return nil
	}
	balances, err := parseBalances(replies, len(b.Accounts))
	if err != nil {
		return err
	}
	var total int64
	for _, n := range balances {
		total += n
	}
	if want := int64(len(balances) * Deposit); total != want {
		return fmt.Errorf("a transaction was not atomic: balances %v total %d, expected %d", balances, total, want)
	}
	b.opened = true
	return nil
}

// FinalReads implements [Checker]. It returns one read of all accounts and transaction logs, which saves their values
// for [Bank.Check] at the end of a test.
func (b *Bank) FinalReads() []FinalRead {
	return []FinalRead{func(c *Client, done func(bool)) {
		c.Send(NoRetry(slices.Concat([]string{"mget"}, b.Accounts, b.Logs)), func(r Result) {
			b.final = r.Reply.Array
			done(r.Applied())
		})
	}}
}

// Check implements [Checker]. It checks the final read of the bank: the balances must add up to the initial deposits,
// and the logs, to which each transfer appends a token, must have each acknowledged transfer exactly once.
func (b *Bank) Check() error {
	accounts := len(b.Accounts)
	if keys := accounts + len(b.Logs); len(b.final) != keys {
		return fmt.Errorf("MGET returned %d values for %d keys", len(b.final), keys)
	}
	logs := make(map[string]string)
	for i, log := range b.Logs {
		logs[log] = b.final[accounts+i].Bulk
	}
	return errors.Join(b.checkBalances(b.opened, b.final[:accounts]), check.ExactlyOnce(b.history, logs))
}
