package harness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
)

// The JSON documents of a [Workload]. The summary counts orders, and the journal holds the latest ones.
const (
	summaryKey, journalKey = "orders:summary", "orders:journal"
	// journalOrders are enough for dozens of parts.
	journalOrders = 2000

	summaryFormat = `{"orders":%d,"stamp":%d}`
	orderFormat   = `{"id":%d,"customer":"Zoë 🚲","total":12.0,"card":9007199254740993,"gift":null}`

	placeOrder = `redis.call('JSON.NUMINCRBY', KEYS[1], '.orders', 1)
local id = tonumber(redis.call('JSON.GET', KEYS[1], '.orders'))
redis.call('JSON.ARRPOP', KEYS[2], '.orders', 0)
redis.call('JSON.ARRAPPEND', KEYS[2], '.orders', string.format(ARGV[1], id))
return id`
)

func journalText(orders, stamp, visits int64) string {
	latest := make([]string, journalOrders)
	for i := range latest {
		latest[i] = fmt.Sprintf(orderFormat, orders+int64(i+1-journalOrders))
	}
	return fmt.Sprintf(`{"visits":%d,"orders":[%s],"stamp":%d,"views":%[1]d}`, visits, strings.Join(latest, ","), stamp)
}

// createDocuments creates the documents unless they exist. It returns false if the server has no JSON commands.
func createDocuments(t *testing.T, addr string) bool {
	t.Helper()
	c := &workloadClient{ctx: t.Context(), conn: Dial(t, addr)}
	defer c.conn.Close()
	if Do(t, c.conn, "COMMAND", "INFO", "JSON.SET").Elems[0].IsNull() {
		return false
	}
	Eventually(t, func() error { // after an upgrade, the feature level may still be rising
		return c.transact([]any{"JSON.SET", summaryKey, "$", fmt.Sprintf(summaryFormat, 0, 0), "NX"},
			[]any{"JSON.SET", journalKey, "$", journalText(0, 0, 0), "NX"})
	})
	return true
}

// DeleteWorkloadDocuments deletes the keys of a [Workload] that a Redis without the JSON module cannot load.
func DeleteWorkloadDocuments(t *testing.T, addr string) {
	t.Helper()
	Do(t, Dial(t, addr), "DEL", summaryKey, journalKey)
}

// editDocuments writes through a cross-shard script, a cross-shard command and a single-key command.
func (w *Workload) editDocuments(c *workloadClient) error {
	id, err := c.do("EVAL", placeOrder, 2, summaryKey, journalKey, orderFormat)
	if err != nil {
		return err
	}
	w.orders.Store(id.Int)
	stamp := c.random.Int64()
	if _, err := c.do("JSON.MSET", summaryKey, "$.stamp", stamp, journalKey, "$.stamp", stamp); err != nil {
		return err
	}
	_, err = c.do("JSON.NUMINCRBY", journalKey, `$["visits","views"]`, 1)
	return err
}

// checkDocuments checks that the journal has exactly the text that the summary implies.
func checkDocuments(t *testing.T, conn *client.Conn) (orders int64) {
	t.Helper()
	if Do(t, conn, "EXISTS", summaryKey, journalKey).Int == 0 {
		return 0
	}
	var stamp int64
	summary := Do(t, conn, "JSON.GET", summaryKey).Text()
	if _, err := fmt.Sscanf(summary, summaryFormat, &orders, &stamp); err != nil {
		t.Errorf("documents: the summary is %q: %v", summary, err)
	}
	visits := number(Do(t, conn, "JSON.GET", journalKey, ".visits"))
	if got := Do(t, conn, "JSON.GET", journalKey).Text(); got != journalText(orders, stamp, visits) {
		t.Errorf("documents: the summary is %s, but the journal has %d bytes: %.100s ... %s",
			summary, len(got), got, got[max(0, len(got)-150):])
	}
	return orders
}
