package harness

import (
	"fmt"
	"strings"
	"testing"
)

const countExpiring = `local n = 0
for _, key in ipairs(KEYS) do if redis.call('pttl', key) >= 0 then n = n + 1 end end
return n`

// CheckKeyCounts compares DBSIZE and INFO keyspace of a plain port with what KEYS and PTTL find in each database.
// Nobody may write meanwhile. It retries, because keys may expire and the feature level may still be rising.
func CheckKeyCounts(t *testing.T, addr string) {
	t.Helper()
	conn := Dial(t, addr)
	Eventually(t, func() error {
		info := Do(t, conn, "INFO", "keyspace").Text()
		for db := range 16 {
			Do(t, conn, "SELECT", db)
			keys := Do(t, conn, "KEYS", "*").Elems
			args := []any{"EVAL_RO", countExpiring, len(keys)}
			for _, key := range keys {
				args = append(args, key.Bytes)
			}
			expires := Do(t, conn, args...).Int
			line := fmt.Sprintf("db%d:", db)
			if len(keys) > 0 {
				line += fmt.Sprintf("keys=%d,expires=%d,", len(keys), expires)
			}
			if size := Do(t, conn, "DBSIZE").Int; int(size) != len(keys) || strings.Contains(info, line) != (size > 0) {
				return fmt.Errorf("got DBSIZE %d and %q, want %s", size, info, line)
			}
		}
		return nil
	})
}
