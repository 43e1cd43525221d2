package archiver

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/base/account"
)

// objectCopies is how often an object is in memory until it is stored: while it grows, complete, compressed and
// encrypted.
const objectCopies = 4

// reserveObject waits for the memory of one object, and returns its size: at most wanted, and little enough that two
// fit into the budget. The caller must release the memory.
func (a *Archiver) reserveObject(ctx context.Context, memory *account.Reservation, wanted int) (bytes int, err error) {
	bytes = min(wanted, a.cfg.Memory.Limit()/2/objectCopies)
	err = memory.Resize(ctx, objectCopies*bytes, storeTimeout)
	if err != nil {
		return 0, fmt.Errorf("wait for memory: %w", err)
	}
	return bytes, nil
}
