package history

import (
	"os"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
