package harness

import (
	"fmt"
	"math"

	"github.com/katakv/katakv/internal/lab/workload"
)

// newTeller returns the round of a client of [workload.Bank]: one acknowledged transfer. Clients share the accounts, but
// each has its own Bank, and so needs no lock.
func (w *Workload) newTeller(id int) func(*workloadClient) error {
	// Only the first round reads all accounts: tests check the total in the copies.
	bank := &workload.Bank{Logs: []string{fmt.Sprint("transfers:", id)}, AuditOneIn: math.MaxInt}
	for i := range bankAccounts {
		bank.Accounts = append(bank.Accounts, accountKey(i))
	}
	return func(c *workloadClient) error {
		d := &roundDriver{client: c}
		for before := bank.Transfers; bank.Transfers == before && d.err == nil && !w.stopped.Load(); {
			bank.Transfer(&workload.Client{Driver: d, Rand: c.random}, func() {})
		}
		return d.err
	}
}
