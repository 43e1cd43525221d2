package search

import (
	"os"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

// Tests share clusters through [harness.Borrow], whose FLUSHALL also drops all indexes.
func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
