package chaos

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/chaos"
)

func TestMessagesCrossAPartialPartition(t *testing.T) {
	found, err := chaos.Find("cut-subscribers")
	if err != nil {
		t.Fatal(err)
	}
	wantAtLeast(t, "partitions", run(t, found[0], 3*time.Second).Count(chaos.FaultCut), 1)
}
