package harness

import (
	"fmt"
	"strings"
	"testing"
)

// CheckKeyCounts compares DBSIZE and INFO keyspace of a plain port with what KEYS and PTTL find in each database.
// Nobody may write meanwhile. It retries, because keys may expire and the feature level may still be rising.
func CheckKeyCounts(t *testing.T, addr string) {
	t.Helper()
	conn := Dial(t, addr)
	Eventually(t, func() error {
		info := Do(t, conn, "INFO", "keyspace").Text()
		for db := range 16 {
			Do(t, conn, "SELECT", db)
			keys, expires := Do(t, conn, "KEYS", "*").Elems, 0
			for _, key := range keys {
				if Do(t, conn, "PTTL", key.Bytes).Int >= 0 {
					expires++
				}
			}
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
