package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
)

const (
	bankAccounts = 5    // of a bank in one shard
	bankDeposit  = 1000 // on each account
	spreadChecks = 10   // one in so many steps reads the accounts of a spread bank
)

// bank is a set of accounts between which transactions move money, and logs to which each transaction appends a token.
// Whoever reads all accounts at once must find the same sum, and at the end the logs must contain each acknowledged
// transaction once.
type bank struct {
	database int
	accounts []string
	logs     []string
	// spread is set if the accounts are in several shards.
	spread bool

	mu struct {
		sync.Mutex
		opened  bool
		history check.History // of the logs
	}
}

// newBank returns a bank whose keys lie in one shard: in database 0 by a hash tag.
func newBank(database int) *bank {
	b := &bank{database: database, logs: []string{"bank:log"}}
	form := "bank:account:%d"
	if database == 0 {
		b.logs[0], form = "{bank}:log", "{bank}:account:%d"
	}
	for i := range bankAccounts {
		b.accounts = append(b.accounts, fmt.Sprintf(form, i))
	}
	return b
}

// newSpreadBank returns a bank with an account in each shard, and one log for each client that moves money.
func newSpreadBank(shards []shardSlots, clients int) *bank {
	b := &bank{spread: true}
	for _, s := range shards {
		b.accounts = append(b.accounts, s.slots.Key(fmt.Sprintf("spread:account:%v", s.id)))
	}
	for i := range clients {
		b.logs = append(b.logs, shards[i%len(shards)].slots.Key(fmt.Sprintf("spread:log:%d", i)))
	}
	return b
}

// read reads keys at once.
func (b *bank) read(ctx context.Context, conn *client.Conn, keys []string) ([]client.Value, error) {
	all, err := conn.Do(ctx, valuesOf(keys)...)
	return all.Elems, err
}

// isOpen reports whether any client has seen money on the accounts.
func (b *bank) isOpen() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.opened
}

// checkBalances checks the balances of all accounts, read at once. opened says whether the bank was open when the read
// began.
func (b *bank) checkBalances(opened bool, balances []client.Value) error {
	sum, absent, accounts := int64(0), 0, len(b.accounts)
	for i := range balances {
		if balances[i].IsNull() {
			absent++
			continue
		}
		n, err := strconv.ParseInt(balances[i].Text(), 10, 64)
		if err != nil {
			return fmt.Errorf("account %s of database %d holds %v", b.accounts[i], b.database, balances[i])
		}
		sum += n
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(balances) == accounts && absent == accounts && !opened:
		return nil
	case len(balances) != accounts || absent > 0:
		return fmt.Errorf("a transaction was seen in part: the accounts of database %d hold %v", b.database, balances)
	case sum != int64(accounts*bankDeposit):
		return fmt.Errorf("a transaction was seen in part: the accounts of database %d hold %v, %d together, not %d",
			b.database, balances, sum, accounts*bankDeposit)
	}
	b.mu.opened = true
	return nil
}

// checkFinalValues checks the final values of the accounts and the logs.
func (b *bank) checkFinalValues(values []client.Value) error {
	accounts := len(b.accounts)
	if len(values) != accounts+len(b.logs) {
		return fmt.Errorf("%d values of %d keys in database %d", len(values), accounts+len(b.logs), b.database)
	}
	if err := b.checkBalances(b.isOpen(), values[:accounts]); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	held := make(map[string]string, len(b.logs))
	for i, log := range b.logs {
		held[log] = values[accounts+i].Text()
	}
	return check.ExactlyOnce(b.mu.history, held)
}

// transferTask moves money between the accounts of a bank.
type transferTask struct {
	bank  *bank
	name  string
	log   string
	count int
}

// step checks the balances and makes one transfer. Whoever reads accounts in all shards needs all leaders, so most
// steps do without.
func (c *transferTask) step(ctx context.Context, e *taskClient) error {
	if !c.bank.spread || !c.bank.isOpen() || e.rng.IntN(spreadChecks) == 0 {
		if opened, err := c.checkAll(ctx, e); err != nil || !opened {
			return err
		}
	}
	accounts := len(c.bank.accounts)
	from := e.rng.IntN(accounts)
	to := (from + 1 + e.rng.IntN(accounts-1)) % accounts
	c.count++
	t := &transfer{
		from: c.bank.accounts[from], to: c.bank.accounts[to], amount: 1 + e.rng.Int64N(100),
		token: fmt.Sprintf("%s.%d;", c.name, c.count),
	}
	if e.rng.IntN(2) == 0 {
		return c.transferWatched(ctx, e, t)
	}
	return c.transferRetrying(ctx, e, t)
}

// checkAll reads all accounts and checks them. It returns false if they were not open.
func (c *transferTask) checkAll(ctx context.Context, e *taskClient) (opened bool, err error) {
	before := c.bank.isOpen()
	balances, err := c.bank.read(ctx, e.conn, c.bank.accounts)
	if err != nil {
		return false, err
	}
	if err := c.bank.checkBalances(before, balances); err != nil {
		e.tally.violate("%v", err)
		return false, nil
	}
	if balances[0].IsNull() {
		return false, c.open(ctx, e.conn)
	}
	return true, nil
}

// open puts money on all accounts, unless another client has.
func (c *transferTask) open(ctx context.Context, conn *client.Conn) error {
	deposits := []any{"MSETNX"}
	for _, account := range c.bank.accounts {
		deposits = append(deposits, account, bankDeposit)
	}
	_, err := conn.Do(ctx, deposits...)
	return err
}

// transfer is one transaction.
type transfer struct {
	from, to string
	amount   int64
	token    string
}

// transferWatched reads both accounts and writes their new balances, on condition that they have not changed.
func (c *transferTask) transferWatched(ctx context.Context, e *taskClient, t *transfer) error {
	if _, err := e.conn.Do(ctx, "WATCH", t.from, t.to); err != nil {
		return err
	}
	held, err := e.conn.Do(ctx, "MGET", t.from, t.to)
	if err != nil {
		return err
	}
	from, errFrom := strconv.ParseInt(held.Elems[0].Text(), 10, 64)
	to, errTo := strconv.ParseInt(held.Elems[1].Text(), 10, 64)
	if errFrom != nil || errTo != nil {
		e.tally.violate("accounts %s and %s of database %d hold %v", t.from, t.to, c.bank.database, held)
		return nil
	}
	op := c.newLogEntry(t)
	err = c.execute(ctx, e.conn, &op, []any{"EXEC"},
		[]any{"SET", t.from, from - t.amount}, []any{"SET", t.to, to + t.amount}, []any{"APPEND", c.log, t.token})
	c.bank.record(&op)
	return err
}

// transferRetrying changes both balances in a transaction with a request id, which it repeats until there is a reply.
func (c *transferTask) transferRetrying(ctx context.Context, e *taskClient, t *transfer) error {
	op := c.newLogEntry(t)
	defer func() { c.bank.record(&op) }()
	for until := clock.Monotonic() + retryTimeout; ; {
		err := e.connect(ctx)
		if err == nil {
			before := op.Outcome
			err = c.execute(ctx, e.conn, &op, []any{"KATA", "ONCE", "bank-" + t.token, "EXEC"},
				[]any{"DECRBY", t.from, t.amount}, []any{"INCRBY", t.to, t.amount},
				[]any{"APPEND", c.log, t.token})
			// an earlier attempt may have taken effect
			if before == katakv.OutcomeUnknown && op.Outcome == katakv.OutcomeNotApplied {
				op.Outcome, op.Return = before, check.Never
			}
		}
		if err == nil || clock.Monotonic() > until {
			return err
		}
		e.tally.countError(err)
		e.tally.countRetry()
		e.disconnect()
		<-clock.After(retryPause)
	}
}

// newLogEntry returns a transfer's operation on the log, before it is sent.
func (c *transferTask) newLogEntry(t *transfer) check.Operation {
	now := clock.Monotonic()
	return check.Operation{
		Client: streamClient, Kind: check.Append, Keys: []string{c.log}, Values: []string{t.token}, Call: now,
		Return:  now,
		Outcome: katakv.OutcomeNotApplied,
	}
}

// execute executes commands as a transaction, of which the last one appends to the log, and records the result in op.
func (c *transferTask) execute(
	ctx context.Context, conn *client.Conn, op *check.Operation, exec []any, commands ...[]any,
) error {
	for _, command := range append([][]any{{"MULTI"}}, commands...) {
		if _, err := conn.Do(ctx, command...); err != nil {
			return err
		}
	}
	replies, err := conn.Do(ctx, exec...)
	op.Return, op.Outcome = clock.Monotonic(), client.OutcomeOf(err)
	switch {
	case op.Outcome == katakv.OutcomeUnknown:
		op.Return = check.Never
	case err == nil && replies.IsNull(): // a watched key has changed
		op.Outcome = katakv.OutcomeNotApplied
	case err == nil && len(replies.Elems) == len(commands):
		op.Reply = check.Reply{Kind: check.Int, Int: replies.Elems[len(commands)-1].Int}
	case err == nil:
		return fmt.Errorf("%d commands of a transaction are answered by %v", len(commands), replies)
	}
	return err
}

func (b *bank) record(op *check.Operation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.history = append(b.mu.history, *op)
}

// transfers returns how many transfers were acknowledged.
func (b *bank) transfers() (count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.mu.history {
		if b.mu.history[i].Outcome == katakv.OutcomeApplied {
			count++
		}
	}
	return count
}

// checkFinal reads the bank through one node, until that answers or ctx ends, and checks it.
func (b *bank) checkFinal(ctx context.Context, addr string) error {
	e := &taskClient{addrs: []string{addr}, database: b.database}
	defer e.disconnect()
	for {
		err := e.connect(ctx)
		var values []client.Value
		if err == nil {
			values, err = b.read(ctx, e.conn, slices.Concat(b.accounts, b.logs))
		}
		if err == nil {
			return b.checkFinalValues(values)
		}
		e.disconnect()
		select {
		case <-ctx.Done():
			return fmt.Errorf("read the accounts of database %d: %w", b.database, err)
		case <-clock.After(retryPause):
		}
	}
}

// valuesOf returns the command that reads keys.
func valuesOf(keys []string) []any {
	return (&check.Operation{Kind: check.MGet, Keys: keys}).Command()
}
