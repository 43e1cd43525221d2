package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestEpochs(t *testing.T) {
	var e simcheck.Epochs
	checktest.WantError(t, e.RecordUsed(1, 1, 0xa))
	checktest.WantError(t, e.RecordUsed(1, 3, 0xc))
	checktest.WantError(t, e.RecordUsed(2, 1, 0xa))
	checktest.WantError(t, e.Durable(1, 2, 0xb))
	checktest.WantError(t, e.RecordUsed(1, 3, 0xc))
	checktest.WantError(t, e.RecordUsed(1, 2, 0xb), "n1", "from epoch 3 to 2")
	checktest.WantError(t, e.RecordUsed(2, 3, 0xd), "n2", "epoch 3", "0d", "n1 had", "0c")
	checktest.WantError(t, e.Durable(1, 1, 0xa), "n1", "from epoch 2 to 1 on disk")
	checktest.WantError(t, e.Durable(2, 4, 0xe))
	checktest.WantError(t, e.Restarted(1, 1, 0xa), "n1", "epoch 1 after a restart", "epoch 2 on disk")
	checktest.WantError(t, e.Restarted(1, 2, 0xb)) // epoch 3 was not durable
	checktest.WantError(t, e.RecordUsed(1, 2, 0xb))
	checktest.WantError(t, e.Restarted(2, 4, 0xf), "n2", "epoch 4", "0f")
}
