package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
)

func argsOf(line string) (args []any) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, word)
	}
	return args
}

func TestCommandsOnTheConnectionAreRefused(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	for _, line := range []string{
		"MULTI", "SELECT 1", "HELLO 3", "RESET", "QUIT", "READONLY", "WATCH k",
		"SUBSCRIBE c", "psubscribe c*", "SSUBSCRIBE c", "UNSUBSCRIBE", "PUNSUBSCRIBE a b", "SUNSUBSCRIBE",
		"MONITOR", "SYNC", "REPLCONF rdb-only 1", "KATA HTTP", "KATA CROSSSLOT ON", "KATA ORDER DEFAULT",
		"CLIENT REPLY OFF", "client reply skip", "CLIENT TRACKING ON", "CLIENT CACHING YES", "CLIENT NO-TOUCH ON",
		"CLIENT NO-EVICT ON", "CLIENT CAPA redirect", "CLIENT TRACKINGINFO", "CLIENT GETREDIR", "CLIENT SETNAME n",
		"KATA ONCE id EXEC", "KATA JOURNEY EXEC", "KATA JOURNEY KATA ONCE id WATCH k",
	} {
		args := argsOf(line)
		var pipeline, transaction client.Batch
		pipeline.Do(args...)
		transaction.Set("k", nil)
		transaction.Do(args...)
		_, errDo := c.Do(t.Context(), args...)
		_, errTransact := c.Transact(t.Context(), &transaction)
		for way, err := range map[string]error{"Do": errDo, "Run": c.Run(t.Context(), &pipeline), "Transact": errTransact} {
			if !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "calls share connections") {
				t.Errorf("%s of %s: got %v", way, line, err)
			}
		}
		if seen := f.take(); len(seen) > 0 {
			t.Errorf("%s: sent %q", line, seen)
		}
	}
}

func TestCommandsOnTheServerAreSent(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	for _, line := range []string{
		"ECHO x", "INFO", "PUBLISH c m", "PUBSUB NUMSUB c", "CLIENT LIST", "CLIENT HELP", "CONFIG GET maxmemory",
		"SCRIPT LOAD x", "FUNCTION LIST", "FT.SEARCH i *", "FLUSHDB", "DBSIZE", "SCAN 0", "KEYS *", "RANDOMKEY", "MOVE k 1",
	} {
		if _, err := c.Do(t.Context(), argsOf(line)...); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}
